// Defines the test suite that langgraph-validation.mjs runs.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { createClient } from 'redis4';

const url = process.env.REDIS_URL;

validate({
  checkpointerName: 'RedisSaver',
  async createCheckpointer() {
    const client = await createClient({ url }).connect();
    await client.flushAll();
    await client.quit();
    return RedisSaver.fromUrl(url);
  },
  destroyCheckpointer: (saver) => saver.end(),
});
