// Connects a Node.js application that accepts only a SQLite file name to Grizzly. See docs/reference/libsql.md.
//
//   GRIZZLY_URL=http://host:8080/parallel/ GRIZZLY_TOKEN=... node --require ./sqlite-preload.cjs application.js
//
// Every database that the application opens with require("sqlite3") or require("better-sqlite3") is then the cluster.
"use strict";
const Module = require("node:module");

const { GRIZZLY_URL: url, GRIZZLY_TOKEN: authToken } = process.env;
if (!url || !authToken) throw new Error("sqlite-preload.cjs needs GRIZZLY_URL and GRIZZLY_TOKEN");

const COMMENT = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/;
const WORD = /(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]|[\w$\x80-\ufefe]+|;/;
const TOKEN = new RegExp(`${COMMENT.source}|(${WORD.source})`, "g");
const CONTROL = /\b(BEGIN|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE)\b/i;
const TRIGGER = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER /;
const LOST = /STREAM_EXPIRED|database is locked| \((TIMEOUT|OVERLOADED|TOO_LARGE|NO_QUORUM|INTERNAL)\)$/;
const FOREIGN_KEYS_OFF = /^\s*PRAGMA\s+foreign_keys\s*=\s*(OFF|FALSE|NO|0)[\s;]*$/i;

const mapValues = (object, f) => Object.fromEntries(Object.entries(object).map(([key, value]) => [key, f(value)]));

// The driver binds every number as REAL, so a TEXT column would get "1.0".
function withIntegers(value) {
  if (Number.isSafeInteger(value) || typeof value === "boolean") return BigInt(value);
  if (Array.isArray(value)) return value.map(withIntegers);
  return value && (value.constructor ?? Object) === Object ? mapValues(value, withIntegers) : value;
}

// The driver's rows are read-only, lack a column named "length", and have the first column of a name, not the last.
function copyRow(row, names) {
  const toBuffer = (value) => (value instanceof ArrayBuffer ? Buffer.from(value) : value);
  return row && Object.fromEntries(names.map((name, i) => [name, toBuffer(row[i])]));
}

const isUnfinishedTrigger = (words) => TRIGGER.test(words.slice(0, 7).join(" ")) && words.slice(-2).join("") !== ";END";

// Returns the words of each statement in upper case, or nothing if no statement can begin or end a transaction.
function statementsOf(sql) {
  const statements = [[]];
  for (const [, word] of CONTROL.test(sql) ? sql.matchAll(TOKEN) : []) {
    const words = statements.at(-1);
    if (word === ";" && !isUnfinishedTrigger(words)) statements.push([]);
    else if (word) words.push(word.replace(/[a-z]+/g, (letters) => letters.toUpperCase()));
  }
  return statements.filter((words) => words.length > 0);
}

const begins = ([verb]) => verb === "BEGIN" || verb === "SAVEPOINT";
const ends = (words) => ["COMMIT", "END", "ROLLBACK"].includes(words[0]) && !words.includes("TO");

// The levels are the names of the open savepoints, after a null if only COMMIT or ROLLBACK ends the transaction.
function levelsAfter(levels, words) {
  const name = words.at(-1).replace(/^["'`[]|["'`\]]$/g, "");
  const level = levels.lastIndexOf(name);
  if (ends(words)) return [];
  if (begins(words)) return [...levels, words[0] === "BEGIN" ? null : name];
  if (level >= 0 && words[0] === "RELEASE") return levels.slice(0, level);
  return level >= 0 && words[0] === "ROLLBACK" ? levels.slice(0, level + 1) : levels;
}

// The driver closes its stream for good at an HTTP error. This one reconnects, but never inside a transaction, whose
// remaining statements would then be committed one by one.
class ReconnectingStream {
  #client;
  #stream;
  #levels = [];
  #hasForeignKeysOff = false;

  constructor(client) {
    this.#client = client;
    this.#stream = client.openStream();
  }

  get #inTransaction() {
    return this.#levels.length > 0;
  }

  // The caller sends one statement at a time.
  async #send(method, statement) {
    const sql = statement.sql ?? statement;
    const statements = statementsOf(sql);
    const only = statements.length === 1 ? statements[0] : [];
    if (this.#stream.closed && this.#inTransaction && only[0] === "ROLLBACK" && ends(only)) {
      this.#levels = [];
      return { affectedRowCount: 0, rows: [] };
    }
    if (this.#stream.closed && !this.#inTransaction) {
      const stream = this.#client.openStream();
      if (this.#hasForeignKeysOff) await stream.run("PRAGMA foreign_keys = OFF");
      this.#stream = stream;
    }
    try {
      const result = await this.#stream[method](statement);
      this.#levels = statements.reduce(levelsAfter, this.#levels);
      if (/PRAGMA\s+foreign_keys\s*[=(]/i.test(sql))
        this.#hasForeignKeysOff = FOREIGN_KEYS_OFF.test(sql) && (this.#hasForeignKeysOff || !this.#inTransaction);
      const copy = (row) => copyRow(row, result.columnNames);
      return result && { ...result, row: copy(result.row), rows: result.rows?.map(copy) };
    } catch (error) {
      // Knex sends no ROLLBACK after a failed BEGIN or COMMIT.
      const isLost = this.#stream.closed || LOST.test(error.message);
      if (isLost && (ends(statements.at(-1) ?? []) || only[0] === "BEGIN")) this.#levels = [];
      else if (statements.some(begins)) this.#levels = [null]; // Any part of a script may have run.
      throw error;
    }
  }

  run = (statement) => this.#send("run", statement);
  query = (statement) => this.#send("query", statement);
  queryRow = (statement) => this.#send("queryRow", statement);
  sequence = (sql) => this.#send("sequence", sql);
}

const split = (args) => [args.filter((a) => typeof a !== "function"), args.filter((a) => typeof a === "function")];

// Without a callback, the driver would ignore an error.
const reporter = (database) => (error) => error && process.nextTick(() => database.emit("error", error));

// The driver reads a prepared statement's parameters only when it sends them, after later calls have replaced them. So
// each call gets a statement of its own.
function prepare(database, sql) {
  let bound = [];
  let cursor; // the result through which get() steps

  const statement = {
    bind(...args) {
      const [values, [callback]] = split(args);
      bound = values;
      return statement.reset(callback);
    },
    reset(callback) {
      cursor = undefined;
      database.exec("", (error) => callback?.call(statement, error));
      return statement;
    },
    finalize(callback) {
      statement.reset(callback);
      return database;
    },
    get(...args) {
      const [values, [callback = reporter(database)]] = split(args);
      if (values.length > 0) bound = values;
      if (values.length > 0 || !cursor || cursor.error) {
        const opened = (cursor = { position: 0 });
        database.all(sql, ...bound, (error, rows) => Object.assign(opened, { error, rows }));
      }
      const current = cursor;
      database.wait(() => callback.call(statement, current.error, current.rows[current.position++]));
      return statement;
    },
  };
  for (const method of ["run", "all", "each"]) {
    statement[method] = (...args) => {
      const [values, [callback = reporter(database), ...others]] = split(args);
      if (values.length > 0) bound = values;
      cursor = undefined;
      function onResult(...results) {
        callback.apply(Object.assign(statement, { lastID: this.lastID, changes: this.changes }), results);
      }
      database[method](sql, ...bound, onResult, ...others);
      return statement;
    };
  }
  return statement;
}

function forSqlite3() {
  const driver = require("@libsql/sqlite3");
  const hrana = Module.createRequire(require.resolve("@libsql/sqlite3"))("@libsql/hrana-client");

  class Database extends driver.Database {
    #stream;
    #queue = Promise.resolve();

    constructor(fileName, ...rest) {
      super(`${url}?authToken=${encodeURIComponent(authToken)}`, ...rest);
      const client = hrana.openHttp(url, authToken);
      this.#stream = new ReconnectingStream(client);
      this.once("close", () => client.close());
    }

    // The driver would let later calls pass exec() and those in serialize(), and so run outside their transaction.
    _enqueue(execute) {
      const job = this.#queue.then(execute);
      this.#queue = job.catch(() => {}); // The driver gets the failure.
      super._enqueue(() => job);
    }

    _enqueueStream(execute) {
      this._enqueue(() => execute(this.#stream));
    }

    prepare(sql, ...args) {
      return prepare(this, sql).bind(...args);
    }

    map(sql, ...args) {
      const [values, [callback]] = split(args);
      function entryOf(row) {
        const [key, value, ...others] = Object.values(row);
        return [key, others.length > 0 ? row : value];
      }
      return this.all(sql, ...values, (error, rows) => callback(error, Object.fromEntries(rows.map(entryOf))));
    }

    configure() {} // Its options, such as busyTimeout, apply only to a file.
  }
  for (const method of ["run", "get", "all", "each"]) {
    Database.prototype[method] = function (sql, ...args) {
      const [values, [callback = reporter(this), ...others]] = split(args);
      const startsWithNull = values[0] === null && sql.includes("?"); // The driver would take it for named parameters.
      const parameters = withIntegers(startsWithNull ? [values] : values);
      return driver.Database.prototype[method].call(this, sql, ...parameters, callback, ...others);
    };
  }
  const sqlite3 = { ...driver, Database, verbose: () => sqlite3 };
  return Object.assign(sqlite3, { default: sqlite3 });
}

function forBetterSqlite3() {
  const Driver = require("libsql");

  // The driver's get() ignores pluck(), and adds a property to the row.
  function withPlainGet(statement) {
    const get = statement.get.bind(statement);
    statement.get = (...args) => {
      const row = get(...args);
      delete row?._metadata;
      return row && statement.pluckMode ? Object.values(row)[0] : row;
    };
    return statement;
  }

  function Database() {
    const database = new Driver(url, { authToken });
    // The server cannot call JavaScript. A query gets the server's function of that name, or fails.
    database.function = () => database;
    database.prepare = (sql) => withPlainGet(Driver.prototype.prepare.call(database, sql));
    return database;
  }
  return Object.assign(Database, { SqliteError: Driver.SqliteError, prototype: Driver.prototype });
}

const replacements = new Map([["sqlite3", forSqlite3], ["better-sqlite3", forBetterSqlite3]]);
const loaded = {};
const load = Module._load;
Module._load = function (name, ...rest) {
  return replacements.has(name) ? (loaded[name] ??= replacements.get(name)()) : load.call(this, name, ...rest);
};
