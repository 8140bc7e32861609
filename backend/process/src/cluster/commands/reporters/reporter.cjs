// `chaos test` preloads this into Node.js. In Jest, Vitest and Mocha it writes the events of
// chaos/src/test_output/reporter.rs, beside the user's reporters. In other programs it does nothing,
// except in the files of `node --test`.
'use strict';
/** @typedef {any} Foreign An object of a runner, whose types are not installed. */
/** @typedef {(this: Foreign, ...args: Foreign[]) => void} Method */

// These functions are captured before any test runs, because tests may mock them.
const { openSync, readFileSync, readdirSync, realpathSync, writeSync } = require('node:fs');
const { relative } = require('node:path');
const { pathToFileURL } = require('node:url');
const { stringify } = JSON;
/** @type {Foreign} */
const Module = require('node:module');

// An unknown version of a runner must not fail because of this file.
/** @template T @param {() => T} action */
function attempt(action) {
  try {
    return action();
  } catch {}
}

let file = -1;
let runner = '';
/** @param {object} event */
const emit = (event) => attempt(() => writeSync(file, `${stringify({ runner, ...event })}\n`));
const root = attempt(() => process.cwd()) ?? '/';

/** @param {string} name */
function start(name) {
  runner = name;
  file = attempt(() => openSync(process.env.CHAOS_TEST_EVENTS ?? '', 'a')) ?? file;
  // Workers, and a runner that a test starts, must not report.
  delete process.env.CHAOS_TEST_EVENTS;
  const options = (process.env.NODE_OPTIONS || '').replace(`--require ${stringify(__filename)}`, '').trim();
  if (options) process.env.NODE_OPTIONS = options;
  else delete process.env.NODE_OPTIONS;
  emit({});
}

// Vitest has mapped its `stacks` to the sources. An error of Jest is the text of its stack.
/** @param {Foreign} error @returns {string[]} */
function calls(error) {
  /** @param {Foreign} frame */
  const place = (frame) => `${frame.file}:${frame.line}`;
  const lines = () => String(error.stack || error).split(/\n\s+at /).slice(1);
  /** @type {string[]} */
  const all = error.stacks?.map(place) ?? lines().map((line) => line.split('\n')[0]);
  return all.filter((call) => !call.includes(__filename)).slice(0, 50).map((call) => Buffer.from(call).toString());
}

/** @param {string} name @param {string} outcome @param {Foreign} [error] @param {string} [file] */
function result(name, outcome, milliseconds = NaN, error = undefined, file = undefined) {
  const text = error ? String(error.message || error).split(/\n\s+at /)[0].slice(0, 1000) : '';
  const stack = attempt(() => calls(error));
  emit({ name, file, outcome, stack, seconds: milliseconds / 1000, message: Buffer.from(text).toString() });
}

/** @param {Foreign} object @param {string} method @param {Method} listener */
function observe(object, method, listener) {
  const original = object[method];
  /** @param {unknown[]} args */
  object[method] = function (...args) {
    attempt(() => listener.apply(this, args));
    return original?.apply(this, args);
  };
}

// `--reporters` would replace the project's reporters, so this hooks into the reporter that prints Jest's summary.
function jest() {
  const load = Module._load;
  let isFound = false;
  /** @param {unknown[]} args */
  Module._load = function (...args) {
    const exports = load.apply(this, args);
    if (args[0] === '@jest/reporters' && !isFound) {
      isFound = true;
      attempt(() => listenToJest(exports.SummaryReporter.prototype));
    }
    return exports;
  };
}

/** @param {Foreign} reporter */
function listenToJest(reporter) {
  /** @param {Foreign} suite @param {Foreign} test */
  const name = (suite, test) => [relative(root, suite.path), ...test.ancestorTitles, test.title].join(' > ');
  const running = new Map();
  let isRunning = false;
  observe(reporter, 'onRunStart', () => {
    isRunning = true;
    start('jest');
  });
  // With `--bail`, Jest may call `onRunComplete` twice.
  observe(reporter, 'onRunComplete', (_, { testResults, numTotalTestSuites, numRuntimeErrorTestSuites }) => {
    if (isRunning) emit({ stopped_early: testResults.length < numTotalTestSuites || numRuntimeErrorTestSuites > 0 });
    isRunning = false;
  });
  observe(reporter, 'onTestCaseStart', (suite, test) => {
    if (test.mode === 'skip' || test.mode === 'todo') return;
    running.set(suite.path, name(suite, test));
    emit({ name: name(suite, test) });
  });
  // Jest may still retry a failed test, so failures are reported only when the whole test file has finished.
  observe(reporter, 'onTestCaseResult', (suite, test) => {
    running.delete(suite.path);
    if (test.status === 'passed') result(name(suite, test), 'passed', test.duration);
  });
  observe(reporter, 'onTestResult', function (suite, { testResults, testExecError }) {
    const filter = new RegExp(this._globalConfig?.testNamePattern || '', 'i');
    for (const test of testResults) {
      if (['passed', 'failed'].includes(test.status)) {
        result(name(suite, test), test.status, test.duration, test.failureMessages[0]);
      } else if (filter.test(test.fullName)) result(name(suite, test), 'skipped');
    }
    if (testExecError) result(running.get(suite.path) || relative(root, suite.path), 'failed', NaN, testExecError);
  });
}

// Mocha allows only one reporter, so this listens to the events that its runner emits.
/** @param {string} main */
function mocha(main) {
  /** @type {Record<string, string>} */
  const outcomes = { pass: 'passed', fail: 'failed', pending: 'skipped' };
  /** @param {Foreign} test */
  const name = (test) => test.titlePath().join(' > ');
  /** @type {unknown} */
  let outermost;
  observe(Module.createRequire(main)('mocha').Runner.prototype, 'emit', function (event, test, error) {
    if (event === 'start' && !outermost) {
      outermost = this;
      start('mocha');
    }
    if (this !== outermost || this._opts?.dryRun) return;
    if (event === 'test') emit({ name: name(test) });
    else if (event === 'end') {
      // In parallel mode, Mocha does not know the total number of tests.
      emit({ stopped_early: this.total ? this.stats.tests < this.total : this.failures > 0 && this.suite.bail() });
    } else if (outcomes[event]) {
      result(name(test), outcomes[event], test.duration, error, test.file ? relative(root, test.file) : undefined);
    }
  });
}

// Adds our reporter to Vitest, unless the project may configure reporters, which `--reporter` would replace.
/** @param {string} main */
function vitest(main) {
  const { version } = Module.createRequire(main)('vitest/package.json');
  /** @param {RegExp} pattern */
  const has = (pattern) => process.argv.slice(2).some((word) => pattern.test(word));
  if (parseInt(version, 10) < 3 || has(/^(--|bench|list|init)$/)) return;
  if (!has(/^--reporter/)) {
    const configs = readdirSync('.').filter((name) => /^vite(st)?\.config\./.test(name));
    if (has(/^(-[cr]|--config|--root)/) || configs.some((it) => readFileSync(it, 'utf8').includes('reporters'))) return;
    process.argv.push('--reporter=default');
  }
  // Vite 6 refuses to load a file outside the project, but leaves a data URL to Node.js.
  const source = `export { default } from ${stringify(pathToFileURL(__filename))}`;
  process.argv.push(`--reporter=data:text/javascript,${encodeURIComponent(source)}`);
}

/** @param {Foreign} test */
const inVitest = (test) => [relative(root, (test.module || test).moduleId), test.fullName].filter(Boolean).join(' > ');

module.exports = class VitestReporter {
  failures = 0;
  bail = Infinity;
  /** @param {Foreign} vitest */
  onInit({ config, version }) {
    // Vitest matches its name filter against the names of a test's suites and of the test, joined by this separator.
    this.separator = parseInt(version, 10) >= 5 ? ' > ' : ' ';
    this.filter = config.testNamePattern || /^/;
    this.bail = config.bail || Infinity;
    start('vitest');
  }
  onTestRunEnd() {
    emit({ stopped_early: this.failures >= this.bail });
  }
  /** @param {Foreign} test */
  isSelected(test) {
    return test.fullName.split(' > ').join(this.separator).match(this.filter);
  }
  /** @param {Foreign} test */
  onTestCaseReady(test) {
    attempt(() => this.isSelected(test) && emit({ name: inVitest(test) }));
  }
  /** @param {Foreign} test */
  onTestCaseResult(test) {
    attempt(() => {
      const { state, errors = [] } = test.result();
      if (state === 'failed') this.failures += 1;
      if (state !== 'skipped') result(inVitest(test), state, test.diagnostic()?.duration, errors[0]);
      else if (this.isSelected(test)) result(inVitest(test), state);
    });
  }
  /** @param {Foreign} suite */
  onTestSuiteResult(suite) {
    const error = attempt(() => suite.errors()[0]);
    if (error) result(inVitest(suite), 'failed', NaN, error);
  }
  /** @param {Foreign} module */
  onTestModuleEnd(module) {
    this.onTestSuiteResult(module);
  }
};

attempt(() => {
  if (!process.env.CHAOS_TEST_EVENTS || !/jest|mocha|vitest/.test(process.argv[1])) return;
  const main = realpathSync(process.argv[1]);
  const [, name] = main.match(/node_modules\/(jest|mocha|vitest)(-cli)?\/(bin\/|lib\/cli\/|vitest\.mjs)/) ?? [];
  [jest, mocha, vitest].find((hook) => hook.name === name)?.(main);
});

// `node --test` prints the same pass for a file without a selected test as for a plain script, which is a test itself.
// After a failed test, it also does not report that a later one called `process.exit`.
attempt(() => {
  const path = process.env.CHAOS_TEST_EVENTS;
  if (!path || !process.env.NODE_TEST_CONTEXT) return;
  delete process.env.CHAOS_TEST_EVENTS;
  // With a name filter, a script that defines no test may only be a helper, so it does not count as a test.
  const isFiltered = process.execArgv.some((word) => /^--test-(name-pattern|only)/.test(word));
  let isComplete = process.execArgv.includes('--test-force-exit');
  process.on('beforeExit', () => (isComplete = true));
  process.on('exit', () =>
    attempt(() => {
      if (/** @type {Foreign} */ (process).moduleLoadList.includes('NativeModule test')) {
        if (!isComplete) writeSync(openSync(path, 'a'), '{"runner":"script","stopped_early":true}\n');
      } else if (!isFiltered) writeSync(openSync(path, 'a'), '{"runner":"script"}\n');
    }),
  );
});
