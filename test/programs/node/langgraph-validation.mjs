// @langchain/langgraph-checkpoint-redis: all 718 tests of LangGraph's checkpoint validation
import { startVitest } from 'vitest/node';
import { done, equal } from './check.mjs';

const vitest = await startVitest('test', ['langgraph-validation.spec'], {
  root: import.meta.dirname,
  globals: true,
  watch: false,
  reporters: ['dot'],
  testTimeout: 60_000,
  hookTimeout: 60_000,
});
const tests = vitest.state.getTestModules().flatMap((module) => [...module.children.allTests()]);
const passed = tests.filter((test) => test.result().state === 'passed');
console.log(`${passed.length} of ${tests.length} checks pass`);
const failed = tests.find((test) => test.result().state === 'failed');
equal(
  'the first failure',
  failed ? `${failed.fullName}: ${failed.result().errors[0].message}` : 'none',
  'none',
);
equal('tests that pass', passed.length, 718);
done();
