CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, status text NOT NULL DEFAULT 'placed');
