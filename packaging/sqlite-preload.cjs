// Connects a Node.js application that accepts only a SQLite file name to Grizzly. See docs/reference/libsql.md.
//
//   GRIZZLY_URL=http://host:8080/parallel/ GRIZZLY_TOKEN=... node --require ./sqlite-preload.cjs application.js
//
// Every database that the application opens with require("sqlite3") or require("better-sqlite3") is then the cluster.
"use strict";
const Module = require("node:module");

const { GRIZZLY_URL: url, GRIZZLY_TOKEN: authToken } = process.env;
if (!url || !authToken) throw new Error("sqlite-preload.cjs needs GRIZZLY_URL and GRIZZLY_TOKEN");

// The BEGIN of a trigger is followed by a statement.
const BEGINS = /(^|[;\n]|\*\/)\s*(BEGIN\b(?!\s+(SELECT|INSERT|REPLACE|UPDATE|DELETE)\b)|SAVEPOINT\b)/i;
const ENDS = /(^\s*END|(^|;)\s*(COMMIT|ROLLBACK))(\s+TRANSACTION)?[\s;]*$/i;
const ROLLBACK = /^\s*ROLLBACK(\s+TRANSACTION)?[\s;]*$/i;
const LOST = /STREAM_EXPIRED|database is locked| \((TIMEOUT|OVERLOADED|TOO_LARGE|NO_QUORUM|INTERNAL)\)$/;
const FOREIGN_KEYS_OFF = /^\s*PRAGMA\s+foreign_keys\s*=\s*(OFF|FALSE|NO|0)[\s;]*$/i;

const mapValues = (object, f) => Object.fromEntries(Object.entries(object).map(([key, value]) => [key, f(value)]));

// The driver binds every number as REAL, so a TEXT column would get "1.0".
function withIntegers(value) {
  if (Number.isSafeInteger(value) || typeof value === "boolean") return BigInt(value);
  if (Array.isArray(value)) return value.map(withIntegers);
  return value?.constructor === Object ? mapValues(value, withIntegers) : value;
}

// The driver's rows are read-only.
const copyRow = (row) => row && mapValues(row, (value) => (value instanceof ArrayBuffer ? Buffer.from(value) : value));

// The driver closes its stream for good at an HTTP error. This one reconnects, but never inside a transaction, whose
// remaining statements would then be committed one by one.
class ReconnectingStream {
  #client;
  #stream;
  #inTransaction = false;
  #hasForeignKeysOff = false;
  #queue = Promise.resolve();

  constructor(client) {
    this.#client = client;
    this.#stream = client.openStream();
  }

  async #send(method, statement) {
    const sql = statement.sql ?? statement;
    if (this.#stream.closed && this.#inTransaction && ROLLBACK.test(sql)) {
      this.#inTransaction = false;
      return { affectedRowCount: 0, rows: [] };
    }
    if (this.#stream.closed && !this.#inTransaction) {
      const stream = this.#client.openStream();
      if (this.#hasForeignKeysOff) await stream.run("PRAGMA foreign_keys = OFF");
      this.#stream = stream;
    }
    this.#inTransaction ||= BEGINS.test(sql);
    try {
      const result = await this.#stream[method](statement);
      if (ENDS.test(sql)) this.#inTransaction = false;
      if (/PRAGMA\s+foreign_keys\s*[=(]/i.test(sql))
        this.#hasForeignKeysOff = FOREIGN_KEYS_OFF.test(sql) && (this.#hasForeignKeysOff || !this.#inTransaction);
      return result && { ...result, row: copyRow(result.row), rows: result.rows?.map(copyRow) };
    } catch (error) {
      // Knex sends no ROLLBACK after a failed BEGIN or COMMIT.
      const isLost = this.#stream.closed || LOST.test(error.message);
      if (isLost && (ENDS.test(sql) || /^\s*BEGIN[\w\s]*;?\s*$/i.test(sql))) this.#inTransaction = false;
      throw error;
    }
  }

  #enqueue(method, statement) {
    const result = this.#queue.then(() => this.#send(method, statement));
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  run = (statement) => this.#enqueue("run", statement);
  query = (statement) => this.#enqueue("query", statement);
  queryRow = (statement) => this.#enqueue("queryRow", statement);
  sequence = (sql) => this.#enqueue("sequence", sql);
}

// The driver reads a prepared statement's parameters only when it sends them, after later calls have replaced them. So
// each call gets a statement of its own.
function prepare(database, sql) {
  const split = (args) => [args.filter((a) => typeof a !== "function"), args.filter((a) => typeof a === "function")];
  let bound = [];
  const statement = {
    bind(...args) {
      const [values, [callback]] = split(args);
      bound = values;
      return statement.reset(callback);
    },
    reset(callback) {
      database.exec("", (error) => callback?.call(statement, error));
      return statement;
    },
    finalize(callback) {
      statement.reset(callback);
      return database;
    },
  };
  for (const method of ["run", "get", "all", "each"]) {
    statement[method] = (...args) => {
      const [values, callbacks] = split(args);
      if (values.length > 0) bound = values;
      database[method](sql, ...bound, ...callbacks);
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

    constructor(fileName, ...rest) {
      super(`${url}?authToken=${encodeURIComponent(authToken)}`, ...rest);
      const client = hrana.openHttp(url, authToken);
      this.#stream = new ReconnectingStream(client);
      this.once("close", () => client.close());
    }

    _enqueueStream(execute) {
      this._enqueue(() => execute(this.#stream));
    }

    prepare(sql, ...args) {
      return prepare(this, sql).bind(...args);
    }

    configure() {} // Its options, such as busyTimeout, apply only to a file.
  }
  for (const method of ["run", "get", "all", "each"]) {
    Database.prototype[method] = function (sql, ...args) {
      const hasCallback = typeof args.at(-1) === "function"; // Without one, the driver would ignore an error.
      const report = (error) => error && process.nextTick(() => this.emit("error", error));
      return driver.Database.prototype[method].call(this, sql, ...withIntegers(args), ...(hasCallback ? [] : [report]));
    };
  }
  const sqlite3 = { ...driver, Database, verbose: () => sqlite3 };
  return Object.assign(sqlite3, { default: sqlite3 });
}

function forBetterSqlite3() {
  const Driver = require("libsql");

  function Database() {
    const database = new Driver(url, { authToken });
    // The server cannot call JavaScript. A query that needs such a function fails with "no such function".
    database.function = () => database;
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
