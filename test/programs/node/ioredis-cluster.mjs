// ioredis: cluster client: 50 keys
import { fiftyKeys, seed } from './cluster.mjs';
import { Cluster } from 'ioredis';

await fiftyKeys(new Cluster([seed]).on('error', console.log));
