// redis: cluster client: 50 keys
import { fiftyKeys, seed } from './cluster.mjs';
import { createCluster } from 'redis';

const c = createCluster({ rootNodes: [{ socket: seed }] }).on('error', console.log);
await c.connect();
await fiftyKeys(c);
