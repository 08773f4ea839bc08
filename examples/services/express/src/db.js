import { readFile } from 'node:fs/promises'
import pg from 'pg'
import { DATABASE_URL } from './config.js'

export const pool = new pg.Pool({ connectionString: DATABASE_URL })
await pool.query(await readFile(new URL('../schema.sql', import.meta.url), 'utf8'))
