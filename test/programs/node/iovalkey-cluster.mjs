// iovalkey: cluster client: 50 keys
import { fiftyKeys, seed } from './cluster.mjs';
import { Cluster } from 'iovalkey';

await fiftyKeys(new Cluster([seed]).on('error', console.log));
