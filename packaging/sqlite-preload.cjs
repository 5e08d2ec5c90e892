// Connects a Node.js application that accepts only a SQLite file name to Grizzly. See docs/reference/libsql.md.
//
//   GRIZZLY_URL=http://host:8080 GRIZZLY_TOKEN=... node --require ./sqlite-preload.cjs application.js
//
// Every database that the application opens with the package sqlite3 or better-sqlite3 is then the cluster.
"use strict";
const Module = require("node:module");

const { GRIZZLY_URL: url, GRIZZLY_TOKEN: authToken } = process.env;
if (!url || !authToken) throw new Error("sqlite-preload.cjs needs GRIZZLY_URL and GRIZZLY_TOKEN");

const COMMENT = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/;
const WORD = /(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]|[\w$\x80-\ufefe]+|\(\s*\)|;/;
const TOKEN = new RegExp(`${COMMENT.source}|(${WORD.source})`, "g");
const ANY_TOKEN = new RegExp(`${COMMENT.source}|(${WORD.source}|\\S)`, "g");
const TRIGGER = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER /;
const TEMPORARY = /^CREATE (?:TEMP(?:ORARY)? \w+(?: TEMP)?|(?:VIRTUAL )?\w+ TEMP) (\S+)/;
const LOST = /STREAM_(EXPIRED|NOT_FOUND)|database is locked| \((TIMEOUT|OVERLOADED|TOO_LARGE|NO_QUORUM|INTERNAL)\)$/;
const DEFAULTS = { FOREIGN_KEYS: true, IGNORE_CHECK_CONSTRAINTS: false, LEGACY_ALTER_TABLE: false,
                   RECURSIVE_TRIGGERS: false }; // of the PRAGMAs that last as long as a stream

const mapValues = (object, f) => Object.fromEntries(Object.entries(object).map(([key, value]) => [key, f(value)]));
const toBuffer = (value) => (value instanceof ArrayBuffer ? Buffer.from(value) : value);

// ---- statements

const isUnfinishedTrigger = (words) => TRIGGER.test(words.slice(0, 7).join(" ")) && words.slice(-2).join("") !== ";END";

// Returns the words of each statement in upper case, and its start. An empty pair of parentheses counts as a word.
function statementsOf(sql) {
  const statements = [[]];
  for (const { 1: word, index } of sql.matchAll(TOKEN)) {
    const words = statements.at(-1);
    if (words.length === 0) words.start = index;
    if (word === ";" && !isUnfinishedTrigger(words)) statements.push([]);
    else if (word) words.push(word.replace(/[a-z]+/g, (letters) => letters.toUpperCase()));
  }
  return statements.filter((words) => words.length > 0);
}

const unquote = (word) => word.replace(/^["'`[]|["'`\]]$/g, "");
const begins = ([verb]) => verb === "BEGIN" || verb === "SAVEPOINT";
const ends = (words) => ["COMMIT", "END", "ROLLBACK"].includes(words[0]) && !words.includes("TO");
const isAlone = (verb, statements) => statements.length === 1 && statements[0][0] === verb;
const isLoneRollback = (statements) => isAlone("ROLLBACK", statements) && ends(statements[0]);

// The levels are the names of the open savepoints, after a null if only COMMIT or ROLLBACK ends the transaction.
function levelsAfter(levels, words) {
  const name = unquote(words.at(-1));
  const level = levels.lastIndexOf(name);
  if (ends(words)) return [];
  if (begins(words)) return [...levels, words[0] === "BEGIN" ? null : name];
  if (level >= 0 && words[0] === "RELEASE") return levels.slice(0, level);
  return level >= 0 && words[0] === "ROLLBACK" ? levels.slice(0, level + 1) : levels;
}

function isDml(words) {
  if (words[0] === "WITH") return words.some((word) => ["INTO", "UPDATE", "DELETE"].includes(word));
  return ["INSERT", "REPLACE", "UPDATE", "DELETE"].includes(words[0]);
}

function isWrite(words) {
  if (words[0] === "PRAGMA") return ["USER_VERSION", "APPLICATION_ID"].includes(words.at(-2));
  return isDml(words) || ["CREATE", "DROP", "ALTER"].includes(words[0]);
}

// ---- what both drivers need

const refuseWrite = () => {
  throw Object.assign(new Error("attempt to write a readonly database"), { code: "SQLITE_READONLY" });
};

// Returns the words from the name of the object that a write changes, which a schema may precede.
function targetOf(words) {
  const before = isDml(words) ? /^(INTO|UPDATE|DELETE)$/ : /^(TABLE|VIEW|INDEX|TRIGGER)$/;
  const rest = words.slice(words.findIndex((word) => before.test(word)) + 1);
  const skipped = /^(FROM |OR \w+ |IF (NOT )?EXISTS )?/.exec(rest.slice(0, 4).join(" "))[0];
  return rest.slice(skipped.split(" ").length - 1).map(unquote);
}

// Returns a function that refuses the writes of a read-only database. SQLite allows those to temporary objects, and
// those that change nothing because of IF EXISTS or IF NOT EXISTS. For the latter, the function returns queries, and
// the caller must refuse the statements if one has a row.
function writeCheck(isReadOnly) {
  const temporaries = new Set();
  return (statements) => (isReadOnly ? statements.filter(isWrite) : []).flatMap((words) => {
    const names = words.map(unquote);
    const created = TEMPORARY.exec(names.join(" ").replace(" IF NOT EXISTS ", " "));
    const [first, second] = targetOf(words);
    const isIndex = words[0] === "CREATE" && words.slice(1, 3).includes("INDEX");
    const isTemporary = (name) => first !== "MAIN" && temporaries.has(name);
    if (created) temporaries.add(created[1]);
    if (created || (isIndex ? isTemporary(names[words.indexOf("ON") + 1])
                            : words[0] !== "CREATE" && isTemporary(first === "TEMP" ? second : first)))
      return [];
    if (isDml(words) || !words.slice(2, 4).includes("IF")) refuseWrite();
    const name = (first === "MAIN" ? second : first).replaceAll("'", "''");
    const lookup = `SELECT 1 FROM sqlite_schema WHERE name = '${name}' COLLATE NOCASE`;
    return words[0] === "DROP" ? lookup : `SELECT 1 WHERE NOT EXISTS (${lookup})`;
  });
}

// Remembers the PRAGMAs that a new stream needs.
class Settings {
  #values = { ...DEFAULTS };

  // The statements have succeeded, and the levels are those from before them.
  note(statements, levels) {
    for (const words of statements) {
      const [name, value] = words.slice(-2).map(unquote);
      const endsWithTransaction = name === "FOREIGN_KEYS" && levels.length > 0;
      if (words[0] === "PRAGMA" && name in DEFAULTS && !endsWithTransaction)
        this.#values[name] = /^(ON$|YES$|TRUE$|0*[1-9])/.test(value);
      levels = levelsAfter(levels, words);
    }
  }

  get pragmas() {
    const changed = Object.entries(this.#values).filter(([name, value]) => value !== DEFAULTS[name]);
    return changed.map(([name, value]) => `PRAGMA ${name.toLowerCase()} = ${Number(value)}`);
  }
}

// ---- sqlite3, through @libsql/sqlite3

// The driver binds every number as REAL, so a TEXT column would get "1.0". It binds a Float32Array as text.
function toValue(value) {
  if (Number.isSafeInteger(value) || typeof value === "boolean") return BigInt(value);
  return ArrayBuffer.isView(value) ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : value;
}

// Returns the parameters of a call of sqlite3 as one array, or as one object with their names.
function parametersOf(sql, values) {
  const [first] = values;
  if (Array.isArray(first)) return first.map(toValue);
  if (first === null && !sql.includes("?")) return [];
  const isValue = first instanceof Date || first instanceof RegExp || ArrayBuffer.isView(first);
  return first && typeof first === "object" && !isValue ? mapValues(first, toValue) : values.map(toValue);
}

// The driver's rows are read-only, lack a column named "length", and have the first column of a name, not the last.
function copyRow(row, names) {
  return row && Object.fromEntries(names.map((name, i) => [name, toBuffer(row[i])]));
}

// The driver closes its stream for good at an HTTP error. This one reconnects, but never inside a transaction, whose
// remaining statements would then be committed one by one.
class ReconnectingStream {
  #client;
  #checkWrites;
  #stream;
  #levels = [];
  #settings = new Settings();

  constructor(client, isReadOnly) {
    this.#client = client;
    this.#checkWrites = writeCheck(isReadOnly);
    this.#stream = client.openStream();
  }

  get #inTransaction() {
    return this.#levels.length > 0;
  }

  // The caller sends one statement at a time.
  async #send(method, statement) {
    const statements = statementsOf(statement.sql ?? statement);
    const lookups = this.#checkWrites(statements);
    if (this.#stream.closed && this.#inTransaction && isLoneRollback(statements)) {
      this.#levels = [];
      return { affectedRowCount: 0, rows: [] };
    }
    if (this.#stream.closed && !this.#inTransaction) {
      const stream = this.#client.openStream();
      for (const pragma of this.#settings.pragmas) await stream.run(pragma);
      this.#stream = stream;
    }
    try {
      for (const lookup of lookups) if ((await this.#stream.query(lookup)).rows.length > 0) refuseWrite();
      const result = await this.#stream[method](statement);
      this.#settings.note(statements, this.#levels);
      this.#levels = statements.reduce(levelsAfter, this.#levels);
      const copy = (row) => copyRow(row, result.columnNames);
      return result && { ...result, row: copy(result.row), rows: result.rows?.map(copy) };
    } catch (error) {
      // Knex sends no ROLLBACK after a failed BEGIN or COMMIT.
      const isLost = this.#stream.closed || LOST.test(error.message);
      if (isLost && (ends(statements.at(-1) ?? []) || isAlone("BEGIN", statements))) this.#levels = [];
      else if (statements.some(begins)) this.#levels = [null]; // Any part of a script may have run.
      throw error;
    }
  }

  run = (statement) => this.#send("run", statement);
  query = (statement) => this.#send("query", statement);
  queryRow = (statement) => this.#send("queryRow", statement);
  sequence = (sql) => this.#send("sequence", sql);
}

// The driver would take a callback's exception for the failure of its statement, and call the callback again.
function guard(callback) {
  return function (...results) {
    try {
      callback.apply(this, results);
    } catch (error) {
      process.nextTick(() => {
        throw error;
      });
    }
  };
}

const isCallback = (argument) => typeof argument === "function";
const split = (args) => [args.filter((a) => !isCallback(a)), args.filter(isCallback).map(guard)];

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
      super(`${url}?authToken=${encodeURIComponent(authToken)}`, ...split(rest).flat());
      const client = hrana.openHttp(url, authToken);
      const isReadOnly = typeof rest[0] === "number" && (rest[0] & driver.OPEN_READONLY) !== 0;
      this.#stream = new ReconnectingStream(client, isReadOnly);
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

    exec(sql, callback) {
      return super.exec(sql, callback && guard(callback));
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
      return driver.Database.prototype[method].call(this, sql, parametersOf(sql, values), callback, ...others);
    };
  }
  const sqlite3 = { ...driver, Database, verbose: () => sqlite3 };
  return Object.assign(sqlite3, { default: sqlite3 });
}

// ---- better-sqlite3, through libsql

// Returns the functions whose values a statement sets.
function countersSetBy(words) {
  if (!isDml(words)) return [];
  return words.includes("INTO") ? ["CHANGES", "LAST_INSERT_ROWID"] : ["CHANGES"];
}

// Returns the functions without arguments that a statement calls before it has changed anything.
function earlyCallsOf(words) {
  if (words[0] === "CREATE" && words[1] !== "TABLE") return [];
  const early = words.includes("RETURNING") ? words.slice(0, words.indexOf("RETURNING")) : words;
  return early.filter((_, i) => early[i + 1]?.startsWith("("));
}

// libsql closes its stream after each run() or exec(), unless that leaves a transaction open which BEGIN has started.
// This restores the PRAGMAs on the next stream, and refuses the statements that need any other state.
class ClosingStream {
  #sendOwn;
  #checkWrites;
  #settings = new Settings();
  #isClosed = false;
  #counters = new Map(); // whether each function that a write has set still has its value

  // sendOwn() returns a statement's rows without closing the stream.
  constructor(sendOwn, isReadOnly) {
    this.#sendOwn = sendOwn;
    this.#checkWrites = writeCheck(isReadOnly);
  }

  // call() sends the statements. inTransaction is what the driver assumes for them.
  send(statements, { inTransaction, mayClose }, call) {
    const before = inTransaction ? [null] : [];
    const after = statements.reduce(levelsAfter, before);
    if (this.#checkWrites(statements).some((lookup) => this.#sendOwn(lookup).length > 0)) refuseWrite();
    const counters = this.#countersAfter(statements);
    if (this.#isClosed) this.#restoreSettings(statements);
    this.#counters = counters;
    this.#isClosed = mayClose && after.length === 0;
    if (this.#isClosed) this.#counters.forEach((_, name) => this.#counters.set(name, false));
    const result = call();
    this.#settings.note(statements, before);
    return result;
  }

  // If the last request has failed, its lost transaction may remain. ROLLBACK and BEGIN must still end that.
  #restoreSettings([first = [], ...others]) {
    if (ends(first) && others.length === 0) return;
    try {
      this.#settings.pragmas.forEach(this.#sendOwn);
    } catch (error) {
      if (first[0] !== "BEGIN" || !LOST.test(error.message)) throw error;
      ["ROLLBACK", ...this.#settings.pragmas].forEach(this.#sendOwn);
    }
  }

  #countersAfter(statements) {
    const counters = new Map(this.#counters);
    for (const words of statements) {
      const lost = earlyCallsOf(words).find((name) => counters.get(name) === false);
      if (lost)
        throw new Error(`${lost.toLowerCase()}() has lost its value; use the result of run(), or call it in the ` +
                        "transaction of the write");
      for (const name of countersSetBy(words)) counters.set(name, true);
    }
    return counters;
  }
}

// Adds the BEGIN of a transaction that a SAVEPOINT leaves open, and turns a later script's RELEASE of it into COMMIT.
function withBeginAndCommit(sql, statements, levels) {
  let first = -1; // the statement that has started the last transaction
  let release = -1;
  statements.forEach((words, i) => {
    const before = levels;
    levels = levelsAfter(before, words);
    if (before.length === 0 && levels.length > 0) first = i;
    if (before.length > 0 && levels.length === 0 && first < 0 && words[0] === "RELEASE") release = i;
  });
  const startOf = (i) => statements[i]?.start ?? sql.length;
  if (first >= 0 && typeof levels[0] === "string")
    sql = `${sql.slice(0, startOf(first))}BEGIN; ${sql.slice(startOf(first))}`;
  return release < 0 ? sql : `${sql.slice(0, startOf(release))}COMMIT; ${sql.slice(startOf(release + 1))}`;
}

// libsql knows only the transactions that BEGIN starts. If the request that should end one fails, it closes the stream,
// which rolls back, but still takes the transaction for open.
class Transactions {
  #database;
  #refresh;
  #levels = [];
  #hasFailedEnd = false; // The program may send the ROLLBACK that SQLite would need.

  // refresh() makes the driver ask whether a transaction is open.
  constructor(database, refresh) {
    this.#database = database;
    this.#refresh = refresh;
  }

  // call() gets the text to run in place of sql. It is not called for that ROLLBACK.
  send(sql, statements, call) {
    const followsFailedEnd = this.#hasFailedEnd;
    this.#hasFailedEnd = false;
    if (followsFailedEnd && isLoneRollback(statements)) return;
    if (!this.#database.inTransaction) this.#levels = [];
    else if (this.#levels.length === 0) this.#levels = [null];
    const after = statements.reduce(levelsAfter, this.#levels);
    try {
      const result = call(withBeginAndCommit(sql, statements, this.#levels));
      this.#levels = after;
      return result;
    } catch (error) {
      this.#levels = statements.filter(begins).reduce(levelsAfter, this.#levels); // Any part of a script may have run.
      if (after.length === 0 && this.#database.inTransaction) this.#noteFailedEnd();
      throw error;
    }
  }

  #noteFailedEnd() {
    try {
      this.#refresh();
      this.#hasFailedEnd = !this.#database.inTransaction;
    } catch {
      // The transaction is lost and needs its ROLLBACK. The caller reports the first error.
    }
  }
}

// libsql would abort the process for a boolean, and take a single blob or null for named parameters.
function checkedArguments(args) {
  if (args.flat().some((value) => typeof value === "boolean"))
    throw new TypeError("SQLite3 can only bind numbers, strings, bigints, buffers, and null");
  return args[0] === null || ArrayBuffer.isView(args[0]) ? [args.flat()] : args;
}

// The server cannot call JavaScript, and its own function of the same name may have other results.
function checkedCalls(sql, functions) {
  const tokens = functions.size > 0 ? [...sql.matchAll(ANY_TOKEN)].map((match) => match[1]).filter(Boolean) : [];
  tokens.forEach((token, i) => {
    const name = token.toUpperCase();
    const isCall = tokens[i + 1]?.startsWith("(") && !/^(INTO|TABLE|EXISTS|REFERENCES)$/i.test(tokens[i - 1]);
    if (functions.has(unquote(name)) && (isCall || /^(LIKE|GLOB|REGEXP|MATCH)$/.test(name)))
      throw new Error(`no such function on the server: ${token}, which is written in JavaScript; compute it in the ` +
                      "program, or do not register it to get the server's own");
  });
  return sql;
}

function forBetterSqlite3() {
  const Driver = require("libsql");
  const prepareInDriver = (database, sql) => Driver.prototype.prepare.call(database, sql);

  function prepareStatement(database, { stream, transactions, execute }, sql) {
    const statements = statementsOf(sql);
    const statement = prepareInDriver(database, sql);
    const { run, get, iterate, raw } = statement;
    let mode; // "raw" or "pluck"
    // The driver decides in prepare() whether run() closes the stream, which would end a later transaction.
    let runner = { statement, inTransaction: database.inTransaction };
    const read = (call) => stream.send(statements, { inTransaction: database.inTransaction, mayClose: false }, call);

    // pluck() needs raw rows, because an object has neither the order of the columns nor two of the same name.
    function setMode(name, isOn) {
      if (isOn || mode === name) mode = isOn ? name : undefined;
      return statement.reader ? raw.call(statement, mode !== undefined) : statement;
    }

    // The driver returns blobs as ArrayBuffers in all().
    function shape(row) {
      if (mode === "pluck") return toBuffer(Object.values(row)[0]);
      return Array.isArray(row) ? row : mapValues(row, toBuffer);
    }

    function runInDriver(values) {
      if (database.inTransaction && !runner.inTransaction)
        runner = { statement: prepareInDriver(database, sql), inTransaction: true };
      const assumed = { inTransaction: runner.inTransaction, mayClose: true };
      return stream.send(statements, assumed, () => run.apply(runner.statement, values));
    }

    function* shapeAll(rows) {
      for (const row of rows) yield shape(row);
    }

    const open = (args) => shapeAll(iterate.apply(statement, checkedArguments(args)));
    return Object.assign(statement, {
      raw: (isOn = true) => setMode("raw", isOn),
      pluck: (isOn = true) => setMode("pluck", isOn),
      run(...args) {
        const values = checkedArguments(args);
        const call = (text) => (text === sql ? runInDriver(values) : execute(text));
        return transactions.send(sql, statements, call) ?? { changes: 0, lastInsertRowid: 0 };
      },
      get(...args) {
        const row = read(() => get.apply(statement, checkedArguments(args)));
        delete row?._metadata;
        return row && shape(row);
      },
      iterate: (...args) => read(() => open(args)),
      all: (...args) => read(() => [...open(args)]),
    });
  }

  function Database(fileName, options) {
    const database = Object.assign(new Driver(url, { authToken }), { readonly: Boolean(options?.readonly) });
    const stream = new ClosingStream((sql) => prepareInDriver(database, sql).all(), database.readonly);
    const transactions = new Transactions(database, () => Driver.prototype.exec.call(database, "SELECT 1"));
    function execute(sql) {
      const assumed = { inTransaction: database.inTransaction, mayClose: true };
      stream.send(statementsOf(sql), assumed, () => Driver.prototype.exec.call(database, sql));
    }
    const functions = new Set();
    database.function = database.aggregate = (name) => (functions.add(name.toUpperCase()), database);
    database.prepare = (sql) =>
      prepareStatement(database, { stream, transactions, execute }, checkedCalls(sql, functions));
    database.exec = (sql) => transactions.send(sql, statementsOf(checkedCalls(sql, functions)), execute);
    return database;
  }
  return Object.assign(Database, { SqliteError: Driver.SqliteError, prototype: Driver.prototype });
}

// ---- require() and import

const replacements = new Map([["sqlite3", forSqlite3], ["better-sqlite3", forBetterSqlite3]]);
const loaded = {};
const load = Module._load;
Module._load = function (name, ...rest) {
  return replacements.has(name) ? (loaded[name] ??= replacements.get(name)()) : load.call(this, name, ...rest);
};

// Without this, `import` would load an installed driver, and the application would silently use a local file.
Module.registerHooks({
  resolve(name, context, resolve) {
    if (!replacements.has(name) || ![...context.conditions].includes("import")) return resolve(name, context);
    const source = `import { createRequire } from "node:module";
                    export default createRequire(${JSON.stringify(__filename)})("${name}");`;
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true };
  },
});
