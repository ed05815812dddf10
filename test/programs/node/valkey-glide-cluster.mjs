// @valkey/valkey-glide: cluster client: 50 keys
import { fiftyKeys, seed } from './cluster.mjs';
import { GlideClusterClient } from '@valkey/valkey-glide';

await fiftyKeys(await GlideClusterClient.createClient({ addresses: [seed] }));
