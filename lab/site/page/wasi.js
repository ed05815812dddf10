// The little that the simulator needs of an operating system (WASI, preview 1): its arguments, and a place for its output.
// It has its own clock, random numbers, disks and network.
const badDescriptor = 8, notSupported = 52;

// execute runs a new instance of a compiled program until it exits.
export async function execute(module, ...words) {
  const args = ['runner', ...words].map(word => new TextEncoder().encode(word + '\0')), written = { 1: [], 2: [] };
  let memory, status;
  const bytes = (at, length) => new Uint8Array(memory.buffer, at >>> 0, length);
  const get = at => new DataView(memory.buffer).getUint32(at >>> 0, true);
  const set = (at, number) => new DataView(memory.buffer).setUint32(at >>> 0, number, true);
  const calls = { // no result means success
    args_sizes_get(count, size) { set(count, args.length); set(size, args.reduce((sum, a) => sum + a.length, 0)); },
    args_get(list, at) { args.forEach((a, i) => { set(list + 4 * i, at); bytes(at, a.length).set(a); at += a.length; }); },
    environ_sizes_get(count, size) { set(count, 0); set(size, 0); },
    fd_write(descriptor, parts, _, size) { written[descriptor].push(bytes(get(parts), get(parts + 4)).slice()); set(size, get(parts + 4)); },
    fd_prestat_get: () => badDescriptor, // there are no directories
    sched_yield() {},
    poll_oneoff(_in, _out, _count, events) { set(events, 0); },
    proc_exit(code) { status = code; throw Error('exit'); },
  };
  const { exports } = await WebAssembly.instantiate(module, { wasi_snapshot_preview1: new Proxy(calls, { get: (_, name) => calls[name] ?? (() => notSupported) }) });
  memory = exports.memory;
  try {
    exports._start();
  } catch (error) {
    if (status === undefined) written[2].push(error.message);
  }
  return { ok: status === 0, output: await new Blob(written[1]).text(), errors: await new Blob(written[2]).text() };
}
