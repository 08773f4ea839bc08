CREATE TABLE orders (id text PRIMARY KEY, cents integer NOT NULL, status text NOT NULL DEFAULT 'placed');
CREATE TABLE outbox (id bigserial PRIMARY KEY, key text NOT NULL, value text NOT NULL);
