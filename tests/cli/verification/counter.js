// A counter. Its argument says how it stores a count: in `memory`, by a file that it `renames`, or by one that it
// renames after it `removes` the old one.
const fs = require('node:fs');
const [mode, counts] = [process.argv[2], {}];

require('node:net').createServer((socket) => {
  socket.on('error', () => {});
  socket.on('data', (line) => {
    const [operation, key] = line.toString().trim().split(' ');
    const file = `${process.env.CHAOS_DATA}/${key}`;
    counts[key] ??= fs.existsSync(file) ? Number(fs.readFileSync(file)) : 0;
    if (operation === 'read') return socket.end(`${counts[key]}\n`);
    counts[key] += 1;
    if (mode !== 'memory') {
      fs.writeFileSync(`${file}.new`, `${counts[key]}`);
      if (mode === 'removes' && counts[key] > 1) fs.unlinkSync(file);
      fs.renameSync(`${file}.new`, file);
    }
    return socket.end('OK\n');
  });
}).listen(process.env.CHAOS_PORT);
