import { createPool } from 'mysql2/promise';
import { inbox } from 'strandline';

const uri = new URL(import.meta.url).searchParams.get('database');

export default inbox(createPool({ uri, allowPublicKeyRetrieval: true }), () => undefined);
