// A minimal implementation of WASI preview 1. The simulator provides its own clock, random numbers,
// disks and network, so it only needs command-line arguments and a way to write output.
const badDescriptor = 8;
const notSupported = 52;

// Runs a new instance of a compiled WebAssembly module until it exits. Returns whether it
// succeeded, along with its standard output and standard error.
export async function execute(module, ...words) {
  const args = ['runner', ...words].map((word) => new TextEncoder().encode(word + '\0'));
  const written = { 1: [], 2: [] };
  let memory;
  let status;
  const bytes = (address, length) => new Uint8Array(memory.buffer, address >>> 0, length);
  const readUint32 = (address) => new DataView(memory.buffer).getUint32(address >>> 0, true);
  const writeUint32 = (address, number) =>
    new DataView(memory.buffer).setUint32(address >>> 0, number, true);
  // A system call that returns undefined reports success, because undefined is converted to 0.
  const syscalls = {
    args_sizes_get(count, size) {
      writeUint32(count, args.length);
      writeUint32(
        size,
        args.reduce((sum, arg) => sum + arg.length, 0),
      );
    },
    args_get(list, address) {
      args.forEach((arg, i) => {
        writeUint32(list + 4 * i, address);
        bytes(address, arg.length).set(arg);
        address += arg.length;
      });
    },
    environ_sizes_get(count, size) {
      writeUint32(count, 0);
      writeUint32(size, 0);
    },
    fd_write(descriptor, parts, _, size) {
      written[descriptor].push(bytes(readUint32(parts), readUint32(parts + 4)).slice());
      writeUint32(size, readUint32(parts + 4));
    },
    // There are no preopened directories.
    fd_prestat_get: () => badDescriptor,
    sched_yield() {},
    poll_oneoff(_in, _out, _count, events) {
      writeUint32(events, 0);
    },
    proc_exit(code) {
      status = code;
      throw Error('exit');
    },
  };
  const { exports } = await WebAssembly.instantiate(module, {
    wasi_snapshot_preview1: new Proxy(syscalls, {
      get: (_, name) => syscalls[name] ?? (() => notSupported),
    }),
  });
  memory = exports.memory;
  try {
    exports._start();
  } catch (error) {
    if (status === undefined) written[2].push(error.message);
  }
  return {
    ok: status === 0,
    output: await new Blob(written[1]).text(),
    errors: await new Blob(written[2]).text(),
  };
}
