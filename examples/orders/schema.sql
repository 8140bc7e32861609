create table users (name text primary key, password text not null);
create table sessions (token text primary key, name text not null references users);
create table orders (id serial primary key, name text not null references users, note text, status text not null default 'new');
