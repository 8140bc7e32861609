// A durable store whose responses end when their connection closes. With the argument `forgets`, it stores a value
// only after it has acknowledged it.
const fs = require('node:fs');
const file = (key) => `${process.env.CHAOS_DATA}/${key}`;
const later = (work) => setTimeout(work, 150);

require('node:net').createServer((socket) => {
  socket.on('error', () => {});
  socket.once('data', (request) => {
    const [, key, value] = request.toString().split(' ')[1].split('/');
    const store = () => {
      fs.writeFileSync(file('new'), value);
      fs.renameSync(file('new'), file(key));
    };
    if (value && process.argv[2] !== 'forgets') store();
    const found = value ? '' : fs.existsSync(file(key)) ? fs.readFileSync(file(key)) : null;
    socket.write(`HTTP/1.0 ${found === null ? 404 : 200} Done\r\n\r\n`);
    later(() => {
      if (value && process.argv[2] === 'forgets') store();
      socket.end(found ?? '');
    });
  });
}).listen(process.env.CHAOS_PORT);
