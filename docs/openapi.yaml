openapi: 3.1.0
info:
  title: Grizzly
  version: 0.9.0
  summary: The HTTP API of Grizzly, a replicated SQL database.
  description: |
    Send SQL to `POST /query`, either at the cluster's endpoint or at the HTTP port of any node. A replica forwards
    writes and linearizable reads to the master. The other routes report the state of a node or of the cluster.

    Most routes need a token. A token has the role `read`, `write` or `admin`, and each role includes the ones before
    it. The field `x-role` of an operation names the lowest of these that may call it. The page `roles.md` lists the
    routes of the narrower roles: `monitor`, `backup`, `migrate`, and those with rights on tables.

    Every error has the schema `Error`. If an error contains `"outcome": "unknown"`, a write may have been committed.
    Retry such a write only with the same `request_id`. The page `errors.md` explains the codes, `retries.md` retries, and
    `protocol.md` explains requests in more detail. Later releases may add keys to responses; ignore unknown keys.

    Grizzly also implements the HTTP protocols of libSQL and rqlite, and the Model Context Protocol. Their own
    specifications describe those routes, so this document only lists them, under `x-other-protocols`.
servers:
  - url: "{scheme}://{host}:{port}"
    description: The cluster's endpoint, or the HTTP port of one node.
    variables:
      scheme: {default: http, enum: [http, https]}
      host: {default: 127.0.0.1}
      port: {default: "8080"}
security:
  - bearer: []
  - basic: []
tags:
  - {name: SQL, description: Execute statements and look up the outcome of a write.}
  - {name: Health, description: Checks for load balancers and service managers.}
  - {name: Monitoring, description: The state and history of a node or of the cluster.}
  - {name: Backup, description: A copy of the database.}
  - {name: Console, description: The files of the web console.}
  - {name: Internal, description: Routes that Grizzly's own programs use to share tokens between hosts.}

paths:
  /query:
    post:
      operationId: query
      tags: [SQL]
      summary: Execute SQL
      description: |
        Executes one statement, or several statements as one transaction. Reads need the role `read`, changes to rows
        need `write`, changes to the schema need `migrate`, and changes to the members need `admin`. The token may be in
        the JSON body instead of the header `Authorization`.

        With `Content-Type: application/sql` the body is the SQL text itself, and the options are query parameters.
        With any other content type the body is JSON, and the options are its keys. Query parameters then supply the
        options that it lacks. An unknown query parameter fails with BAD_REQUEST. The body may be compressed with gzip,
        or with deflate in zlib's format.
      x-role: read
      parameters:
        - name: X-Request-Id
          in: header
          description: The name of the request in the logs. Unlike `request_id`, it does not make a retry safe.
          schema: {type: string}
        - name: Grizzly-Cancel-On-Close
          in: header
          description: Rolls back a write that is still executing when the client closes the connection.
          schema: {type: string, const: "1"}
        - name: Grizzly-Snapshot
          in: header
          description: >-
            Other clusters send it so that several reads see one snapshot, which belongs to the token and lasts until
            the requests' timeout. `+ID` reads that snapshot or creates it, `=ID` reads it, and up to 16 items `-ID`
            release snapshots. The response's Content-Type then has the parameter `snapshot`, whose value is equal for
            reads of one snapshot. Without that parameter, the request has read the present state.
          schema: {type: string, pattern: "^([-+=][0-9a-fA-F]{16} *)*$"}
        - name: Grizzly-Uncounted
          in: header
          description: Keeps the request out of SHOW STATEMENTS. It is ignored without an admin's token.
          schema: {type: string, const: "1"}
        - name: Grizzly-Cluster
          in: header
          description: The id of the intended cluster. Any other cluster executes nothing and responds with NO_MASTER.
          schema: {type: string, pattern: "^[0-9a-fA-F]{32}$"}
        - name: Grizzly-Role-Max
          in: header
          description: Lowers the role of the token for this request.
          schema: {type: string, enum: [read, write, admin]}
        - {name: consistency, in: query, schema: {$ref: "#/components/schemas/Consistency"}}
        - {name: min_lsn, in: query, schema: {$ref: "#/components/schemas/MinLsn"}}
        - {name: max_lag_ms, in: query, schema: {$ref: "#/components/schemas/MaxLag"}}
        - {name: timeout_ms, in: query, schema: {$ref: "#/components/schemas/Timeout"}}
        - {name: format, in: query, schema: {$ref: "#/components/schemas/Format"}}
        - {name: integers, in: query, schema: {$ref: "#/components/schemas/Integers"}}
        - {name: column_names, in: query, schema: {$ref: "#/components/schemas/ColumnNames"}}
        - {name: as_of, in: query, schema: {$ref: "#/components/schemas/AsOf"}}
        - {name: request_id, in: query, schema: {$ref: "#/components/schemas/RequestId"}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/QueryRequest"}
            examples:
              schema:
                summary: Create a table
                value: {sql: "CREATE TABLE bear(id INTEGER PRIMARY KEY, name TEXT UNIQUE, kg REAL, photo BLOB)"}
              write:
                summary: A write that is safe to retry
                value:
                  sql: INSERT INTO bear(name, kg, photo) VALUES (?, ?, ?)
                  params: [Ursa, 310.5, {$blob: AP8=}]
                  request_id: order-1749
              read:
                summary: A read that a replica may execute
                value: {sql: "SELECT id, name FROM bear WHERE kg > :kg", params: {kg: 100}, consistency: stale}
              transaction:
                summary: Two statements in one transaction
                value:
                  statements:
                    - {sql: "UPDATE bear SET kg = kg - ?", params: [10]}
                    - {sql: SELECT sum(kg) AS total FROM bear}
          application/sql:
            schema: {type: string}
            example: CREATE TABLE den(name TEXT); INSERT INTO den VALUES ('north');
      responses:
        "200":
          description: |
            The request succeeded, unless the body says otherwise. A long read is streamed, and can fail after the
            status was sent. Its body then ends with the keys of an error. Check that the body is complete and that
            `status` is `ok`.
          headers:
            X-Request-Id:
              description: The name of the request in the logs. The responses of all routes have this header.
              schema: {type: string}
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/QueryResponse"
                  - $ref: "#/components/schemas/InterruptedResponse"
              examples:
                write:
                  value: {status: ok, rows_affected: 1, last_insert_id: 1, lsn: 4, node: node1, time_ms: 1.507}
                read:
                  value:
                    status: ok
                    columns: [id, name]
                    types: [integer, text]
                    rows: [[1, Ursa]]
                    row_count: 1
                    lsn: 4
                    node: node2
                    time_ms: 0.276
            application/x-ndjson:
              schema:
                description: One JSON object for each row and line. If the read fails, the last line is an error.
                type: string
              example: |
                {"id":1,"name":"Ursa"}
            application/vnd.grizzly.rows+v1:
              schema:
                description: The binary row format that nodes use. A read returns it if the header `Accept` names it.
                type: string
                contentMediaType: application/octet-stream
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "500": {$ref: "#/components/responses/Internal"}
        "502": {$ref: "#/components/responses/RemoteError"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Timeout"}
        default: {$ref: "#/components/responses/OtherError"}

  /writes/{request_id}:
    parameters:
      - {name: request_id, in: path, required: true, schema: {$ref: "#/components/schemas/RequestId"}}
    get:
      operationId: getWrite
      tags: [SQL]
      summary: Look up the outcome of a write
      description: Reports whether the write with this idempotency key was committed, without executing it again.
      x-role: read
      responses:
        "200":
          description: The state of the write.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WriteState"}
              example: {status: ok, request_id: order-1749, state: committed, lsn: 4}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/OtherError"}
    head: &head
      summary: The same as GET, without the body
      x-role: read
      responses: &head_responses
        "200": {description: The headers of the response to GET.}
        default: {description: The status and headers of the error that GET returns.}

  /revoke:
    post:
      operationId: revokeWrite
      tags: [SQL]
      summary: Make sure that a write never takes effect
      description: Uses up an idempotency key, unless its write has committed. It is safe to repeat.
      x-role: write
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                request_id: {$ref: "#/components/schemas/RequestId"}
                idempotency_key: {type: string, description: "A pipeline's key without its bucket, in place of `request_id`."}
                timeout_ms: {type: integer, minimum: 1}
            example: {request_id: order-1750}
      responses:
        "200":
          description: The final state of the write.
          content:
            application/json:
              schema:
                type: object
                required: [status, state]
                properties:
                  status: {type: string, enum: [ok]}
                  state: {type: string, enum: [revoked, committed]}
              example: {status: ok, state: revoked}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/OtherError"}

  /cancel:
    post:
      operationId: cancelStream
      tags: [SQL]
      summary: End your own Hrana requests and their transaction
      description: >-
        Stops the requests that this token has sent with the header `Grizzly-Cancel-Key`, and rolls back their
        transaction. Repeat it until the state is `ended`.
      x-role: read
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [cancel_key]
              properties:
                cancel_key: {type: string, minLength: 1, maxLength: 64}
            example: {cancel_key: 5f0c9a7e41d2b386}
      responses:
        "200":
          description: Whether a request with that key is still running.
          content:
            application/json:
              schema:
                type: object
                required: [status, state]
                properties:
                  status: {type: string, enum: [ok]}
                  state: {type: string, enum: [running, ended]}
              example: {status: ok, state: ended}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/OtherError"}

  /changes:
    get:
      operationId: getChanges
      tags: [SQL]
      summary: Follow the change feed
      description: Sends committed changes in order, and stays open. The page `change-events.md` has the lines.
      x-role: read
      parameters:
        - {name: after, in: query, description: "An id, an LSN, a time (RFC 3339 or `-5m`), or `oldest`.", schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: It overrides `after` and `snapshot`., schema: {type: string}}
        - {name: snapshot, in: query, description: Begin with all rows., schema: {type: integer, enum: [0, 1]}}
        - {name: tables, in: query, description: Comma-separated table names., schema: {type: string}}
        - {name: follow, in: query, description: 0 ends at the newest event., schema: {type: integer, enum: [0, 1]}}
        - {name: min_lsn, in: query, description: Wait for this LSN first., schema: {type: integer, minimum: 0}}
        - {name: timeout_ms, in: query, description: The longest wait., schema: {type: integer, minimum: 1}}
        - {name: integers, in: query, description: As in /query., schema: {type: string, enum: [number, text]}}
        - {name: token, in: query, description: A token whose role is exactly `read`., schema: {type: string}}
      responses:
        "200":
          description: The events. If the response fails later, its last line has the schema `Error`.
          content:
            application/x-ndjson:
              schema: {type: string}
            text/event-stream:
              schema: {type: string}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409":
          description: The feed is off (CONFLICT).
          content: &error_content
            application/json:
              schema: {$ref: "#/components/schemas/Error"}
        "410":
          description: The feed no longer has the position (GONE).
          content: *error_content
        "429": {$ref: "#/components/responses/Overloaded"}
        "504": {$ref: "#/components/responses/Timeout"}
        default: {$ref: "#/components/responses/OtherError"}

  /watch:
    parameters:
      - {name: interval_ms, in: query, schema: {$ref: "#/components/schemas/Interval"}}
      - {name: min_lsn, in: query, schema: {$ref: "#/components/schemas/MinLsn"}}
      - {name: Last-Event-ID, in: header, description: It overrides `min_lsn`., schema: {type: string}}
      - {name: timeout_ms, in: query, schema: {$ref: "#/components/schemas/Timeout"}}
      - {name: integers, in: query, schema: {$ref: "#/components/schemas/Integers"}}
      - {name: token, in: query, description: A token whose role is exactly `read`., schema: {type: string}}
    get:
      operationId: getWatch
      tags: [SQL]
      summary: Run a live query
      description: Sends the response of `/query` as one line, and again whenever its rows have changed.
      x-role: read
      parameters:
        - {name: sql, in: query, required: true, description: Statements that only read., schema: {type: string}}
        - {name: params, in: query, description: The parameters as a JSON array or object., schema: {type: string}}
        - {name: format, in: query, schema: {type: string, enum: [rows, objects]}}
        - {name: column_names, in: query, schema: {$ref: "#/components/schemas/ColumnNames"}}
      responses: &watch_responses
        "200":
          description: |
            Each line has the schema `QueryResponse`, or is empty. If the live query fails later, its last line has the
            schema `Error`.
          content:
            application/x-ndjson:
              schema: {type: string}
            text/event-stream:
              schema: {type: string}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "504": {$ref: "#/components/responses/Timeout"}
        default: {$ref: "#/components/responses/OtherError"}
    post:
      operationId: postWatch
      tags: [SQL]
      summary: Run a live query with the body of /query
      x-role: read
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/QueryRequest"}
          application/sql:
            schema: {type: string}
      responses: *watch_responses

  /health:
    get:
      operationId: getHealth
      tags: [Health]
      summary: Check that the node's process runs
      security: []
      responses:
        "200":
          description: The process runs.
          content:
            application/json:
              schema:
                type: object
                required: [status]
                properties:
                  status: {type: string, const: ok}
              example: {status: ok}
        default: {$ref: "#/components/responses/OtherError"}
    head: &open_head
      summary: The same as GET, without the body
      security: []
      responses: *head_responses

  /ready:
    get:
      operationId: getReady
      tags: [Health]
      summary: Check that the node can serve requests
      description: >-
        A master is ready when it has a quorum. A replica is ready when it receives the master's log. No node is ready
        while its host drains.
      security: []
      parameters:
        - name: settled
          in: query
          description: Also requires that the node is a full member and has caught up since it started.
          allowEmptyValue: true
          schema: {type: string, enum: ["", "true"]}
        - name: version
          in: query
          description: Adds the key `version` to the response, if the request has a valid token.
          schema: {type: string, const: "true"}
      responses:
        "200":
          description: The node is ready.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
              example: {status: ok, role: master, term: 2}
        "503":
          description: The node is not ready (NO_MASTER), or its SQLite cannot read the schema (INTERNAL).
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
              example:
                status: error
                code: NO_MASTER
                message: this replica is not being streamed to by a master
                role: replica
                term: 2
        default: {$ref: "#/components/responses/OtherError"}
    head: *open_head

  /master:
    get:
      operationId: getMaster
      tags: [Health]
      summary: Check that the node is the master
      description: A replica returns NO_MASTER, and a master that cannot commit returns NO_QUORUM.
      security: []
      responses:
        "200":
          description: The node is the master, and may execute linearizable reads.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
              example: {status: ok, role: master, term: 2}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *open_head

  /status:
    get:
      operationId: getStatus
      tags: [Monitoring]
      summary: Get the status of this node
      x-role: read
      responses:
        "200":
          description: The node's role, its positions in the log, and the state of its disk and connections.
          headers:
            Grizzly-Role:
              description: The name of the token's role.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/NodeStatus"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /metrics:
    get:
      operationId: getMetrics
      tags: [Monitoring]
      summary: Get the metrics of this node
      x-role: read
      responses:
        "200":
          description: The metrics in the text format of Prometheus. The page `metrics.md` lists them.
          content:
            text/plain:
              schema: {type: string}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /cluster:
    get:
      operationId: getCluster
      tags: [Monitoring]
      summary: Get the status of the cluster
      description: The supervisor of this host provides the status. If it does not respond, the error is REMOTE_ERROR.
      x-role: read
      responses:
        "200":
          description: The cluster and each of its nodes.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterStatus"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "502": {$ref: "#/components/responses/RemoteError"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /events:
    parameters:
      - $ref: "#/components/parameters/Last"
    get:
      operationId: getEvents
      tags: [Monitoring]
      summary: List the events of this host
      description: Events record starts, exits, elections and failovers. The page `logs.md` lists them.
      x-role: read
      responses:
        "200":
          description: The most recent events, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [status, events]
                properties:
                  status: {type: string, const: ok}
                  events: {type: array, items: {$ref: "#/components/schemas/Event"}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /history:
    get:
      operationId: getHistory
      tags: [Monitoring]
      summary: Get the load of this host's nodes during the last hour
      x-role: read
      responses:
        "200":
          description: One sample for each node and each interval in which it was busy, or one a minute, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [status, now_ms, interval_ms, samples]
                properties:
                  status: {type: string, const: ok}
                  now_ms: {type: integer, format: int64, description: The node's time in milliseconds since 1970.}
                  interval_ms: {type: integer, description: The length of a sample's interval.}
                  samples: {type: array, items: {$ref: "#/components/schemas/LoadSample"}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /slow:
    parameters:
      - $ref: "#/components/parameters/Last"
      - {name: depths, in: query, description: Has no effect., schema: {type: integer, const: 1}}
    get:
      operationId: getSlowStatements
      tags: [Monitoring]
      summary: List the slow statements of this host's nodes
      x-role: read
      responses:
        "200":
          description: The most recent slow statements, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [status, slow_query_ms, statements]
                properties:
                  status: {type: string, const: ok}
                  slow_query_ms: {type: integer, description: The duration from which a statement is recorded.}
                  statements: {type: array, items: {$ref: "#/components/schemas/SlowStatement"}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *head

  /archive:
    get:
      operationId: getArchive
      tags: [Monitoring]
      summary: List the backups, and how far the archive continues each
      x-role: admin
      responses:
        "200":
          description: The backups in the bucket, or else the last one that each node has sent.
          content:
            application/json:
              schema:
                type: object
                required: [status, backups]
                properties:
                  status: {type: string, const: ok}
                  log: {$ref: "#/components/schemas/ArchiveRange"}
                  backups: {type: array, items: {$ref: "#/components/schemas/ArchiveRange"}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}

  /partitions/{partition}/{report}:
    parameters:
      - {name: partition, in: path, required: true, schema: {type: integer}}
      - {name: report, in: path, required: true, schema: {type: string}}
    get:
      operationId: getPartitionReport
      tags: [Monitoring]
      summary: Get a report from a partition of the group
      description: Relays `/cluster`, `/status`, `/events`, `/history`, `/slow`, `/archive` or `/size?HEX`.
        `/archive` needs the role backup or admin.
      x-role: read
      responses:
        "200":
          description: That partition's response. Its errors become REMOTE_ERROR.
          content:
            application/json:
              schema: {type: object}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/OtherError"}

  /backup:
    get:
      operationId: getBackup
      tags: [Backup]
      summary: Download the database with every acknowledged write
      description: A download that is shorter than its `Content-Length` has failed, and is not a valid backup.
        In a group, the request needs `partition` or `cut`, and the header `Grizzly-Partition` names the partition.
      x-role: admin
      parameters:
        - {name: cut, in: query, schema: {type: string}, description: An id from `/backup/cut`; only the master has it.}
        - {name: slow, in: query, schema: {type: string}, description: Lets the client pause for 5 minutes.}
        - {name: partition, in: query, schema: {type: integer}, description: The number of this node's partition.}
        - {name: noleader, in: query, schema: {type: string}, description: "Sends this node's copy, even if it is behind."}
      responses:
        "200":
          description: A consistent snapshot, as a SQLite database file.
          headers:
            Grizzly-Lsn: {description: The LSN of the last record in the backup., schema: {type: integer}}
            Grizzly-Term: {description: The term of that record., schema: {type: integer}}
            Grizzly-Time-Us: {description: Its time in microseconds since 1970., schema: {type: integer}}
            Grizzly-Record-Checksum: {description: Its checksum., schema: {type: string}}
            Grizzly-Db-Checksum: {description: The checksum of all pages., schema: {type: string}}
            Grizzly-Cluster: {description: The id of the cluster., schema: {type: string}}
            Grizzly-Node: {description: The node that sent the backup., schema: {type: string}}
          content:
            application/vnd.sqlite3:
              schema: {type: string, contentMediaType: application/vnd.sqlite3}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/OtherError"}

  /backup/cut:
    get:
      operationId: takeBackupCut
      tags: [Backup]
      summary: Take a consistent snapshot of all partitions for a backup
      description: Each partition's master keeps its snapshot for 30 seconds, or until `/backup?cut=` fetches it.
      x-role: admin
      responses:
        "200":
          description: The snapshot's id and LSNs. Without `addresses`, there is one partition, and nothing is kept.
          content:
            application/json:
              schema:
                type: object
                required: [format, cut, time_us, version, partitions]
                properties:
                  format: {type: integer}
                  cut: {type: string}
                  time_us: {type: integer}
                  version: {type: integer, description: The version of the group's catalog.}
                  partitions:
                    type: array
                    items:
                      type: object
                      properties:
                        partition: {type: integer}
                        addresses: {type: string}
                        cluster: {type: string}
                        lsn: {type: integer}
                        folder: {type: integer, description: The K of its archive's `PREFIX/partitionK`.}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        default: {$ref: "#/components/responses/OtherError"}

  /console:
    get:
      operationId: getConsole
      tags: [Console]
      summary: Get the page of the web console
      description: The page prompts for a token. `GET /` redirects to it if the header `Accept` names `text/html`.
      security: []
      responses:
        "200":
          description: The page.
          content:
            text/html:
              schema: {type: string}
        default: {$ref: "#/components/responses/OtherError"}
    head: *open_head

  /console/{file}:
    parameters:
      - {name: file, in: path, required: true, schema: {type: string}, example: main.js}
    get:
      operationId: getConsoleFile
      tags: [Console]
      summary: Get a file of the web console
      security: []
      responses:
        "200":
          description: The file.
          content:
            text/html: {schema: {type: string}}
            text/css: {schema: {type: string}}
            text/javascript: {schema: {type: string}}
        "404": {$ref: "#/components/responses/NotFound"}
        default: {$ref: "#/components/responses/OtherError"}
    head: *open_head

  /partition:
    post:
      operationId: executeStep
      tags: [Internal]
      summary: Execute one message of a transaction or read over several partitions
      description: >
        The nodes of a group use this route, with the first token or a partition token. Any node forwards the message to
        its master.
      x-role: admin
      requestBody:
        required: true
        description: The message, in a binary format that may change between releases.
        content:
          application/vnd.grizzly.step+v1:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: The reply, or typed rows if the message has a query.
          content:
            application/vnd.grizzly.step+v1:
              schema: {type: string, format: binary}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        default: {$ref: "#/components/responses/OtherError"}

  /tokens:
    post:
      operationId: offerTokens
      tags: [Internal]
      summary: Send the tokens of another host to the master
      description: Replicas use this route. To manage tokens, use the command `grizzly-supervisor token`.
      x-role: admin
      requestBody:
        required: true
        description: The set of tokens, encrypted with the key that the hosts share.
        content:
          text/plain:
            schema: {type: string}
      responses:
        "200": {$ref: "#/components/responses/TokenState"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        default: {$ref: "#/components/responses/OtherError"}

  /tokens/group:
    post:
      operationId: exchangeTokens
      tags: [Internal]
      summary: Exchange tokens with another partition of the group
      description: Of the admin tokens, only the first token and partition tokens are accepted.
      x-role: admin
      requestBody:
        required: true
        description: The sender's set of tokens, encrypted.
        content:
          text/plain:
            schema: {type: string}
      responses:
        "200": {description: The merged set in the same form.}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        default: {$ref: "#/components/responses/OtherError"}

  /tokens/{id}:
    parameters:
      - {name: id, in: path, required: true, description: The id of the token., schema: {type: string}}
    get:
      operationId: getTokenState
      tags: [Internal]
      summary: Check whether a change to a token has reached this node
      x-role: admin
      parameters:
        - {name: named_roles, in: query, description: Adds that field to the response., schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/TokenState"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        default: {$ref: "#/components/responses/OtherError"}

# The routes of other protocols. A route without a role needs no token. A path that ends with * is a prefix.
x-other-protocols:
  # internals/hrana.md has Grizzly's own headers and members, such as Grizzly-Idempotency-Key, Grizzly-Suggest-Decider
  # and decider_bucket.
  - name: libSQL
    specification: https://github.com/tursodatabase/libsql/tree/main/docs
    routes:
      - {path: /, methods: [post], role: read}
      - {path: /v1/execute, methods: [post], role: read}
      - {path: /v1/batch, methods: [post], role: read}
      - {path: /v2/pipeline, methods: [post], role: read}
      - {path: /v3/pipeline, methods: [post], role: read}
      - {path: /v3/cursor, methods: [post], role: read}
      - {path: /v1, methods: [get, head]}
      - {path: /v2, methods: [get, head]}
      - {path: /v3, methods: [get, head]}
      - {path: /version, methods: [get, head], role: read}
      - {path: /dump, methods: [get], role: admin}
      # The same protocol, with transactions that wait only for those that use the same rows. Give drivers this prefix.
      - {path: /parallel/v2/pipeline, methods: [post], role: read}
      - {path: /parallel/v3/pipeline, methods: [post], role: read}
      - {path: /parallel/v3/cursor, methods: [post], role: read}
      - {path: /read-committed/v2/pipeline, methods: [post], role: read}
      - {path: /read-committed/v3/pipeline, methods: [post], role: read}
      - {path: /read-committed/v3/cursor, methods: [post], role: read}
      - {path: /concurrent/cancel, methods: [post], role: read}
      - {path: /concurrent/revoke, methods: [post], role: write}
      - {path: /parallel/cancel, methods: [post], role: read}
      - {path: /parallel/revoke, methods: [post], role: write}
      - {path: /parallel/v2, methods: [get, head]}
      - {path: /parallel/v3, methods: [get, head]}
      - {path: /read-committed/cancel, methods: [post], role: read}
      - {path: /read-committed/revoke, methods: [post], role: write}
      - {path: /read-committed/v2, methods: [get, head]}
      - {path: /read-committed/v3, methods: [get, head]}
      # libSQL's Rust driver doubles the final slash of its URL.
      - {path: /parallel//v3/pipeline, methods: [post], role: read}
      - {path: /parallel//v3/cursor, methods: [post], role: read}
      - {path: /read-committed//v3/pipeline, methods: [post], role: read}
      - {path: /read-committed//v3/cursor, methods: [post], role: read}
      # Another name for /parallel/.
      - {path: /concurrent/v2/pipeline, methods: [post], role: read}
      - {path: /concurrent/v3/pipeline, methods: [post], role: read}
      - {path: /concurrent/v3/cursor, methods: [post], role: read}
      - {path: /concurrent/v2, methods: [get, head]}
      - {path: /concurrent/v3, methods: [get, head]}
      # These routes only return an error: Grizzly supports neither Protobuf nor embedded replicas.
      - {path: /v3-protobuf*, methods: [get, post]}
      - {path: /wal_log.*, methods: [post]}
      - {path: /proxy.*, methods: [post]}
      - {path: /export/*, methods: [get]}
      - {path: /sync/*, methods: [get, post]}
      - {path: /info, methods: [get]}
  - name: rqlite
    specification: https://rqlite.io/docs/api/api/
    routes:
      - {path: /db/execute, methods: [post], role: write}
      - {path: /db/query, methods: [get, post], role: read}
      - {path: /db/request, methods: [post], role: read}
      - {path: /db/backup, methods: [get], role: admin}
      - {path: /db/load, methods: [post], role: admin}
      - {path: /boot, methods: [post], role: admin}
      - {path: /nodes, methods: [get], role: read}
      - {path: /readyz, methods: [get, head]}
  - name: Model Context Protocol
    specification: https://modelcontextprotocol.io/specification
    routes:
      - {path: /mcp, methods: [post], role: read}

components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: The file `token` in the data directory holds the first token, which has the role `admin`.
    basic:
      type: http
      scheme: basic
      description: The password is the token.

  parameters:
    Last:
      name: last
      in: query
      description: The maximum number of entries.
      schema: {type: integer, minimum: 1, maximum: 10000, default: 500}

  responses:
    TokenState:
      description: The state of the token, or `pending` while this node and the replicated log disagree about it.
      content:
        application/json:
          schema:
            type: object
            required: [status, state]
            properties:
              status: {type: string, const: ok}
              state: {type: string, enum: [valid, none, pending]}
              group_tokens: {type: boolean, description: The node accepts the tokens of other partitions.}
              named_roles: {type: boolean, description: "The node knows other roles than read, write and admin."}
              short_tokens: {type: boolean, description: The node accepts the short form of tokens.}
    BadRequest:
      description: The request is malformed (BAD_REQUEST), or a statement failed (SQL_ERROR).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
          example:
            status: error
            code: SQL_ERROR
            message: "no such table: nowhere"
    Unauthorized:
      description: The token is missing, wrong, expired or revoked (UNAUTHORIZED).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    Forbidden:
      description: The token's role does not allow the request, or no role allows the statement (FORBIDDEN).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
          example:
            status: error
            code: FORBIDDEN
            message: this statement needs a token with the role write; this one's is read
            reason: role
    NotFound:
      description: The file, the node in REMOVE REPLICA, or the database in `x-namespace` does not exist (NOT_FOUND).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    Conflict:
      description: A constraint failed (CONSTRAINT), or a membership change was refused (CONFLICT).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
          example:
            status: error
            code: CONSTRAINT
            message: "UNIQUE constraint failed: bear.name"
            statement: 1
    TooLarge:
      description: The request, its transaction or its response exceeds a limit (TOO_LARGE).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    Overloaded:
      description: The node has too much work (OVERLOADED). Retry later.
      headers:
        Retry-After: {description: The seconds to wait before a retry., schema: {type: integer}}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    Internal:
      description: The disk is full, I/O failed, or the node is out of memory (INTERNAL).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    RemoteError:
      description: The master, the supervisor or another cluster did not respond properly (REMOTE_ERROR).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
          example:
            status: error
            code: REMOTE_ERROR
            message: the connection to the master broke; the write may have been committed
            outcome: unknown
    Unavailable:
      description: No master is available (NO_MASTER), or the master lacks a quorum (NO_QUORUM).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
          example:
            status: error
            code: NO_QUORUM
            message: not enough replicas confirmed the write in time; it may still be committed
            outcome: unknown
    Timeout:
      description: The request exceeded its time limit (TIMEOUT).
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
    OtherError:
      description: Any route can fail in other ways, for example with an invalid header or too many connections.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}

  schemas:
    Error:
      type: object
      required: [status, code, message]
      properties:
        status: {type: string, const: error}
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string, description: An explanation for people. Programs should read the other keys.}
        error: {type: string, description: The message again. Only libSQL's routes have this key.}
        statement:
          type: integer
          description: The index of the statement that failed, from 0, if the request has several.
        offset:
          type: integer
          description: The position of the error in the SQL text, in bytes from 0, if SQLite reports one.
        outcome:
          type: string
          const: unknown
          description: Present if a write may have been committed. Without this key, the request changed nothing.
        extended_code:
          type: string
          description: With CONSTRAINT, the name of SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`.
        reason:
          type: string
          enum: [role, change_in_progress, request_id, key_reused, too_long, stale_index, cut_gone, locked, deadlock,
                 lock_lost, temporaries_lost]
          description: |
            Distinguishes errors that have the same code.
            - `role` (FORBIDDEN): the request needs a token with a higher role.
            - `locked` (CONFLICT): `FOR UPDATE NOWAIT` has met a lock.
            - `deadlock` (CONFLICT or SQLITE_BUSY): a deadlock of row locks has aborted the transaction.
            - `lock_lost` (CONFLICT or SQLITE_BUSY): another client may have had a lock of a replayed transaction.
            - `change_in_progress` (CONFLICT): another membership change must finish first.
            - `request_id` (TOO_LARGE): the response is too large to be stored with an idempotency key.
            - `key_reused` (BAD_REQUEST): another request has committed with this `request_id` or idempotency key.
            - `too_long` (STREAM_EXPIRED): a retry would hold the write lock for too long again.
            - `temporaries_lost` (STREAM_EXPIRED): the stream has lost its temporary objects, and must be closed.
            - `stale_index` (OVERLOADED): an index must be rebuilt with this node's libraries.
            - `cut_gone` (REMOTE_ERROR): a partition lost its snapshot during a long read; send the read again.
    ErrorCode:
      type: string
      enum: [BAD_REQUEST, SQL_ERROR, STREAM_EXPIRED, CONSTRAINT, CONFLICT, UNAUTHORIZED, FORBIDDEN, NOT_FOUND,
             METHOD_NOT_ALLOWED, GONE, TOO_LARGE, OVERLOADED, REMOTE_ERROR, NO_MASTER, NO_QUORUM, TIMEOUT, INTERNAL,
             CANCELLED]

    QueryRequest:
      description: A request has either `sql`, with optional `params`, or `statements`.
      type: object
      additionalProperties: false
      oneOf:
        - required: [sql]
        - required: [statements]
      dependentRequired: {params: [sql]}
      properties:
        sql: {type: string, description: "One statement, or several statements that run as one transaction."}
        params: {$ref: "#/components/schemas/Parameters"}
        statements:
          description: The statements of one transaction, one in each entry.
          type: array
          minItems: 1
          items:
            type: object
            additionalProperties: false
            required: [sql]
            properties:
              sql: {type: string}
              params: {$ref: "#/components/schemas/Parameters"}
        token: {type: string, description: "The token. If the header also has one, both must be equal."}
        consistency: {$ref: "#/components/schemas/Consistency"}
        min_lsn: {$ref: "#/components/schemas/MinLsn"}
        max_lag_ms: {$ref: "#/components/schemas/MaxLag"}
        timeout_ms: {$ref: "#/components/schemas/Timeout"}
        format: {$ref: "#/components/schemas/Format"}
        integers: {$ref: "#/components/schemas/Integers"}
        column_names: {$ref: "#/components/schemas/ColumnNames"}
        as_of: {$ref: "#/components/schemas/AsOf"}
        interval_ms: {$ref: "#/components/schemas/Interval"}
        request_id: {$ref: "#/components/schemas/RequestId"}
    Parameters:
      description: An array binds `?` and `?1`. An object binds `:name`, `@name` and `$name`.
      oneOf:
        - {type: array, items: {$ref: "#/components/schemas/Parameter"}}
        - {type: object, additionalProperties: {$ref: "#/components/schemas/Parameter"}}
    Parameter:
      oneOf:
        - $ref: "#/components/schemas/Value"
        - {type: boolean, description: Bound as 1 or 0.}
    Consistency:
      description: |
        How recent the data of a read must be.
        - `linearizable`: the master executes the read, which sees every acknowledged write. A read over several
          partitions may see only the later of two writes that commit while it starts.
        - `session`: the receiving node executes the read when it has reached `min_lsn`.
        - `stale`: the receiving node executes the read, unless it lags by more than `max_lag_ms`.

        The default is `linearizable`. At `http_read_port` it is `session`, or `stale` if `max_lag_ms` is given.
      type: string
      enum: [linearizable, session, stale]
    MinLsn:
      description: The LSN that the node must reach before it executes the read. Not allowed with `stale`.
      type: integer
      format: int64
      minimum: 0
    AsOf:
      description: Reads the database as it was at this position of the change feed. The request must not write.
      oneOf:
        - {type: integer, format: int64, minimum: 0, description: An LSN.}
        - {type: string, description: "An event's id, or a time (RFC 3339 or `-5m`)."}
    MaxLag:
      description: The largest replication lag that a `stale` read accepts. Not allowed with `session`.
      type: integer
      format: int64
      minimum: 0
    Timeout:
      description: The time limit of the request. Its default is `query.timeout_ms`, its limit `query.timeout_max_ms`.
      type: integer
      format: int64
      minimum: 1
    Interval:
      description: The minimum time between two runs of a live query, in milliseconds. Only `/watch` accepts it.
      type: integer
      minimum: 0
      maximum: 86400000
      default: 50
    Format:
      description: Returns each row as an array, as an object, or as a line. `ndjson` is for a single read in `sql`.
      type: string
      enum: [rows, objects, ndjson]
      default: rows
    Integers:
      description: With `text`, an integer beyond ±2^53 is returned as a `LargeInteger`.
      type: string
      enum: [number, text]
      default: number
    ColumnNames:
      description: With `qualified`, a read names each column of a table `table.column`.
      type: string
      enum: [plain, qualified]
      default: plain
    RequestId:
      description: |
        The idempotency key: a write with this key is executed only once, until its record expires. It has 1 to 64
        bytes of UTF-8 and no control characters.
      type: string
      minLength: 1
      maxLength: 64

    Value:
      description: A SQLite value. An integer is exact to 64 bits, and a real always has a point or an exponent.
      oneOf:
        - type: [number, string, "null"]
        - $ref: "#/components/schemas/LargeInteger"
        - title: Infinity
          type: object
          required: [$real]
          properties:
            $real: {type: string, enum: [inf, -inf]}
        - title: Blob
          type: object
          required: [$blob]
          properties:
            $blob: {type: string, contentEncoding: base64}
    LargeInteger:
      description: An integer as text, for clients whose numbers are doubles.
      type: object
      required: [$int]
      properties:
        $int: {type: string, pattern: "^-?[0-9]+$"}
    Result:
      description: The result of one statement. A write with RETURNING has the keys of both a read and a write.
      type: object
      properties:
        columns: &columns {type: array, items: {type: string}}
        types: &types
          description: The declared type of each column in lower case, or an empty string for an expression.
          type: array
          items: {type: string}
        rows: &rows {type: array, items: {$ref: "#/components/schemas/Row"}}
        row_count: &row_count {type: integer, format: int64}
        rows_affected: &rows_affected {type: integer, format: int64, description: The rows that a write changed.}
        last_insert_id: &last_insert_id
          description: The rowid that a write inserted last, or 0.
          oneOf:
            - {type: integer, format: int64}
            - $ref: "#/components/schemas/LargeInteger"
    Row:
      description: An array, or an object if `format` is `objects`.
      oneOf:
        - {type: array, items: {$ref: "#/components/schemas/Value"}}
        - {type: object, additionalProperties: {$ref: "#/components/schemas/Value"}}
    QueryResponse:
      description: The response has the keys of a `Result` if `sql` is one statement, and `results` otherwise.
      type: object
      required: [status, lsn, node, time_ms]
      properties:
        status: {type: string, const: ok}
        columns: *columns
        types: *types
        rows: *rows
        row_count: *row_count
        rows_affected: *rows_affected
        last_insert_id: *last_insert_id
        results: &results {type: array, items: {$ref: "#/components/schemas/Result"}}
        message: {type: string, description: The effect of an administrative statement such as ADD REPLICA.}
        warning:
          type: string
          description: >-
            The nodes that did not respond to SHOW QUERIES or SHOW STATEMENTS, or the ids that an INSERT may no longer
            supply after PARTITION BY.
        repeated: {type: boolean, description: "The write was executed earlier, and this is its stored response."}
        lsn: {$ref: "#/components/schemas/Lsn"}
        node: {type: string, description: The node that executed the request.}
        time_ms: {type: number, description: The time that the request spent on that node.}
        remote:
          description: The nodes of other clusters that a federated statement queried.
          type: array
          items:
            type: object
            required: [node, requests, rows, bytes, ms]
            properties:
              node: {type: string, description: The address of the node.}
              requests: {type: integer}
              rows: {type: integer, format: int64}
              bytes: {type: integer, format: int64}
              ms: {type: number}
    InterruptedResponse:
      description: A streamed read that failed after some of its rows were sent. The rows are incomplete.
      type: object
      required: [status, code, message]
      properties:
        columns: *columns
        types: *types
        rows: *rows
        row_count: *row_count
        results: *results
        status: {type: string, const: error}
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string}
        statement: {type: integer}
        offset: {type: integer}
        reason: {type: string}
    Lsn: {type: integer, format: int64, minimum: 0, description: "A log sequence number: a position in the log."}
    WriteState:
      type: object
      required: [status, request_id, state]
      properties:
        status: {type: string, const: ok}
        request_id: {$ref: "#/components/schemas/RequestId"}
        state:
          description: |
            - `committed`: the write took effect at `lsn`.
            - `pending`: the master is executing the write, or waits for its quorum.
            - `lost`: a former master logged the write at `lsn`, but it was never committed.
            - `unknown`: no node has a record of the write. It never arrived, it failed, or its record has expired.
          type: string
          enum: [committed, pending, lost, unknown]
        lsn: {$ref: "#/components/schemas/Lsn"}

    NodeRole: {type: string, enum: [master, replica]}
    Readiness:
      description: While there is no master, the supervisor responds at the endpoint, without `role` and `term`.
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [ok, error]}
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string}
        version: {type: string}
        role: {$ref: "#/components/schemas/NodeRole"}
        term: {type: integer, format: int64}
    MemberState:
      type: string
      enum: [voter, readonly, learning, learning-readonly, joining, leaving, removed, none]
    CatchUp:
      description: The progress of a replica that is more than a second behind.
      type: object
      required: [by, left_ms]
      properties:
        by: {type: string, enum: [log, snapshot], description: Whether the replica receives log or a full copy.}
        done_lsn: {$ref: "#/components/schemas/Lsn"}
        total_lsn: {$ref: "#/components/schemas/Lsn"}
        done_bytes: {type: integer, format: int64}
        total_bytes: {type: integer, format: int64}
        left_ms: {type: [integer, "null"], description: "The estimated remaining time, if the replica is gaining."}
    NodeStatus:
      type: object
      required: [id, role, state, ready, term, last_term, durable_lsn, applied_lsn, committed_lsn, checkpoint_lsn,
                 first_lsn, lag_ms, disk_age_ms, disk_busy_ms, stuck_ms, low_space, db_checksum, db_size_bytes,
                 wal_size_bytes, log, remote, uptime_ms]
      properties:
        id: {type: string, examples: [node1]}
        role: {$ref: "#/components/schemas/NodeRole"}
        state: {type: string, enum: [starting, up, catching-up, diverged, failed]}
        ready: {type: boolean}
        reason: {type: string, description: "The node's problem, if it has one."}
        unfit: {type: string, description: "Why the node should not be the master, if there is a reason."}
        term: {type: integer, format: int64, description: The highest term that the node has promised.}
        last_term: {type: integer, format: int64, description: The term of its last record.}
        durable_lsn: {$ref: "#/components/schemas/Lsn", description: The last record on its disk.}
        applied_lsn: {$ref: "#/components/schemas/Lsn", description: The last record that it has applied.}
        committed_lsn: {$ref: "#/components/schemas/Lsn", description: The last record known to be committed.}
        checkpoint_lsn: {$ref: "#/components/schemas/Lsn", description: The last record in the database file.}
        first_lsn: {$ref: "#/components/schemas/Lsn", description: The oldest record that it keeps.}
        lag_ms: {type: integer, format: int64, description: "At least the age of its data, or 0 below 250 ms."}
        catch_up: {$ref: "#/components/schemas/CatchUp"}
        disk_age_ms: {type: integer, format: int64, description: The time since its disk last completed a write.}
        disk_busy_ms: {type: integer, format: int64, description: How long a disk write has been waiting.}
        stuck_ms: {type: integer, format: int64, description: How long the thread that writes the log has stalled.}
        disk_free_bytes: {type: integer, format: int64}
        low_space: {type: boolean, description: The free space is below `store.low_space_bytes`.}
        db_checksum: {type: string, description: Nodes with the same `applied_lsn` have the same checksum.}
        db_size_bytes: {type: integer, format: int64}
        wal_size_bytes: {type: integer, format: int64}
        uptime_ms: {type: integer, format: int64}
        certificate_expires_s: {type: integer, format: int64, description: "With TLS, in seconds since 1970."}
        lease_left_ms: {type: integer, description: "With several hosts, the remaining time of the master's lease."}
        partition: {type: integer, description: "In a group of partitions, the number of this cluster."}
        partition_state: {type: string, description: "`outdated` or `displaced`, as in SHOW PARTITIONS; else absent."}
        catalog_version: {type: integer, description: "In a group, the version of this node's catalog."}
        move: {type: string, description: "On a master that sends or deletes moving rows, its progress."}
        partitions:
          type: array
          description: In a group, its members according to this node's catalog.
          items:
            type: object
            properties:
              partition: {type: integer}
              address: {type: string}
              buckets: {type: integer, description: The number of its hash buckets.}
              moving: {type: boolean}
        members:
          description: With several hosts, the members of the cluster.
          type: array
          items:
            type: object
            required: [id, state, host, http]
            properties:
              id: {type: string}
              state: {$ref: "#/components/schemas/MemberState"}
              host: {type: string}
              http: {type: string}
        log:
          type: object
          required: [first_lsn, size_bytes, keep_bytes, max_bytes]
          properties:
            first_lsn: {$ref: "#/components/schemas/Lsn"}
            size_bytes: {type: integer, format: int64}
            keep_bytes: {type: integer, format: int64}
            max_bytes: {type: integer, format: int64}
        archive:
          description: Present if the node archives the log.
          type: object
          required: [archived_lsn, lag_ms, files_written]
          properties:
            dir: {type: string, description: Present if the archive is a directory.}
            url: {type: string, description: Present if the archive is a bucket.}
            archived_lsn: {$ref: "#/components/schemas/Lsn"}
            lag_ms: {type: integer, format: int64, description: The age of the oldest commit that is not archived.}
            files_written: {type: integer, format: int64}
            hole_before_lsn: {$ref: "#/components/schemas/Lsn", description: The archive has a gap before this LSN.}
            term_start_lsn: {$ref: "#/components/schemas/Lsn", description: The first LSN of the last term in the WAL.}
            error: {type: string}
        backup_age_s: {type: integer, format: int64, description: The age of the newest backup in the bucket.}
        proved_age_s: {type: integer, format: int64, description: The age of the newest verified backup in the bucket.}
        backup_error: {type: string, description: Why the last backup to the bucket failed.}
        remote:
          description: Up to 64 addresses to which this node has sent requests in the last ten minutes.
          type: array
          items:
            type: object
            required: [address, connections, in_flight, queued, requests, failures, asked_ms, failing_ms]
            properties:
              address: {type: string}
              connections: {type: integer}
              in_flight: {type: integer}
              queued: {type: integer}
              requests: {type: integer, format: int64}
              failures: {type: integer, format: int64}
              asked_ms: {type: integer, description: The time since the last request.}
              failing_ms: {type: [integer, "null"], description: "How long requests have been failing, if they are."}
              last_error: {type: string}
        replicas:
          description: On the master, the replication state of each replica.
          type: array
          items:
            type: object
            required: [id, replication, state, durable_lsn, applied_lsn, held_lsn, cut_offs]
            properties:
              id: {type: string}
              replication: {type: string, description: The address of its replication port.}
              state: {type: string, enum: [disconnected, hello, streaming, snapshot, refused]}
              reason: {type: string, description: "Why TLS to the replica fails, if it does."}
              durable_lsn: {$ref: "#/components/schemas/Lsn"}
              applied_lsn: {$ref: "#/components/schemas/Lsn"}
              held_lsn: {$ref: "#/components/schemas/Lsn", description: "The oldest record kept for it, or 0."}
              cut_offs: {type: integer, description: How often the master dropped log that the replica still needed.}
        store: &for_rqlite {type: object, description: A part of rqlite's status that its clients read.}
        build: *for_rqlite
        http: *for_rqlite
        node: *for_rqlite
        runtime: *for_rqlite
    ClusterStatus:
      type: object
      required: [status, cluster, term, master, endpoint, nodes, host, hosts, warnings, version]
      properties:
        status: {type: string, const: ok}
        cluster: {type: string, description: The id of the cluster.}
        term: {type: integer, format: int64}
        master: {type: [string, "null"], description: "The id of the master, if there is one."}
        reason: {type: [string, "null"], description: Why there is no master.}
        endpoint: {type: string}
        failovers: {type: integer, description: Outages by a lost master; repeated losses in one outage count once.}
        switchover: {type: boolean, description: A switchover is in progress.}
        stopping: {type: boolean}
        change: {type: [string, "null"], description: The membership change that is in progress.}
        write_stalled: {type: string, description: The record that has made no progress towards its quorum for 10 s.}
        log:
          type: object
          properties:
            keep_bytes: {type: integer, format: int64}
            max_bytes: {type: integer, format: int64}
        archive: {type: [string, "null"], description: The directory or the URL of the log archive.}
        nodes: {type: array, items: {$ref: "#/components/schemas/ClusterNode"}}
        problems:
          type: array
          description: What is wrong, critical problems first. problems.md lists the codes.
          items:
            type: object
            required: [code, severity, message, remedy]
            properties:
              code: {type: string}
              severity: {type: string, enum: [critical, warning]}
              message: {type: string}
              remedy: {type: string}
        notices:
          type: array
          description: Advice about a cluster that works. problems.md lists the codes.
          items:
            type: object
            required: [code, severity, message, remedy]
            properties:
              code: {type: string}
              severity: {type: string, enum: [notice]}
              message: {type: string}
              remedy: {type: string}
        host: {type: string, description: The host that responds.}
        hosts:
          type: array
          items:
            type: object
            properties:
              host: {type: string}
              supervisor: {type: string, enum: [up, away]}
        round_trips:
          type: array
          items:
            type: object
            properties:
              host: {type: string}
              round_trip_ms: {type: integer}
        clock_offsets:
          type: array
          items:
            type: object
            properties:
              host: {type: string}
              clock_offset_ms: {type: integer, format: int64, description: How far its clock is ahead of this host's.}
        warnings: {type: array, items: {type: string}, description: Warnings about the hosts.}
        setup:
          description: The problems and notices about the hosts' settings, files and ports. Omitted if there are none.
          type: array
          items:
            type: object
            required: [code, subject, hosts, message]
            properties:
              code: {type: string}
              subject: {type: string, description: 'The name of the setting, file or token, or the host with an unreachable port.'}
              hosts: {type: array, items: {type: string}}
              message: {type: string}
              expires_s: {type: integer, format: int64, description: "When that token expires, in seconds since 1970."}
        refused_statements: {type: integer, description: The number of statements refused after they crashed a node.}
        preferred_hosts:
          type: object
          description: Present if that setting is in use.
          properties:
            state: {type: string, enum: [settled, suspended, restarting, versions-differ, lists-differ, waiting]}
            wait_ms: {type: integer, description: How long a listed voter must be fit before the next move.}
            unknown: {type: array, items: {type: string}, description: The entries that name no host with a voter.}
            unreachable: {type: array, items: {type: string}, description: The entries that are skipped because of port_unreachable.}
        nearer_voter:
          type: object
          description: Present if this voter's round trip to a majority is much shorter than the master's.
          properties:
            id: {type: string}
            host: {type: string}
            round_trip_ms: {type: integer}
            master_round_trip_ms: {type: integer}
        supervisor_pid: {type: integer}
        version: {type: string, description: The version of the supervisor.}
        uptime_ms: {type: integer, format: int64}
    ClusterNode:
      description: |
        A node as of its last heartbeat. Keys that `NodeStatus` also has mean the same here, and are null until the
        node has responded.
      type: object
      required: [id, role, state, http, host, voting, member]
      properties:
        id: {type: string}
        role: {$ref: "#/components/schemas/NodeRole"}
        state: {type: string, enum: [starting, up, catching-up, hung, down, away, diverged]}
        reason: &text {type: [string, "null"]}
        host: {type: string}
        http: {type: string, description: The address of its HTTP port.}
        replication: {type: string, description: The address of its replication port.}
        member: {$ref: "#/components/schemas/MemberState"}
        voting: {type: boolean}
        keeps_up: {type: boolean, description: The node is up or less than a second behind.}
        draining: {type: boolean, description: The master holds back writes for a switchover.}
        pid: &number {type: [integer, "null"], format: int64}
        restarts: {type: integer}
        last_end: {type: [string, "null"], description: The exit reason of its previous process.}
        version: *text
        heartbeat_age_ms: *number
        term: *number
        durable_lsn: *number
        applied_lsn: *number
        committed_lsn: *number
        lag_ms: *number
        db_checksum: *text
        catch_up:
          oneOf:
            - $ref: "#/components/schemas/CatchUp"
            - type: "null"
        disk_age_ms: *number
        disk_busy_ms: *number
        stuck_ms: *number
        disk_free_bytes: *number
        low_space: {type: boolean}
        lacks_space: {type: boolean, description: "The next record or log file does not fit on the node's disk."}
        unfit: *text
        hole_before_lsn: {type: integer, format: int64}
        backup_lsn:
          type: [integer, "null"]
          format: int64
          description: The LSN of the newest backup in the bucket or, without a bucket, of the last one from this node.
        statistics_missing: {type: string, description: A large table with several indexes and no statistics.}
        wrong_indexes:
          type: array
          description: Up to 16 indexes that this node has found not to match their tables.
          items: {type: object, properties: {name: {type: string}}}
        unchecked_indexes:
          type: array
          description: Up to 16 indexes whose check has failed on this node.
          items: {type: object, properties: {name: {type: string}}}
        index_scrub_error: {type: string, description: Why this node could not list the indexes to check them.}
        busy_workers: {type: integer, description: "The number of the node's HTTP workers, if they have been busy."}
        faulty_optimizations: {type: boolean, description: The node's SQLite cannot turn off its faulty optimizations.}
        backup_sent_us: {type: integer, format: int64, description: When the node last sent a backup file.}
        group_backup_us: {type: integer, format: int64, description: When the node last served a backup of the group.}
        backup_age_s: {type: [integer, "null"]}
        backup_error: {type: [string, "null"]}
        certificate_expires_s: {type: integer, format: int64}
        ca_expires_s: {type: integer, format: int64, description: "When the first of the node's CAs expires, or 0."}
        roles_hash: {type: string, description: Equal on nodes with the same setting `roles`.}
        roles_differ: {type: array, items: {type: integer}, description: Partitions with another setting `roles`.}
        disk_use: {type: string, description: What uses the disk. It is present while the disk is nearly full.}
        directory_copied: {type: boolean, description: The node's data directory is a copy that nobody has confirmed.}
        facts_missing:
          type: boolean
          description: The node cannot write to `run/`, where it reports its sinks, partitions and certificates.
        sinks: {type: array, items: {type: object}, description: The master's rows of SHOW SINKS.}
        partitions_unarchived: {type: array, items: {type: integer}, description: They do not archive with partition 1.}
        partitions_away: {type: array, items: {type: integer}, description: Partitions that the master cannot reach.}
        partitions_too_old: {type: array, items: {type: integer}, description: Partitions of a release before 0.8.0.}
        partitions_outdated: {type: array, items: {type: integer}, description: Partitions that have lost writes.}
        partition_displaced: {type: integer, description: This partition's number if it is not at its recorded address.}
        unverified: {type: string, description: Why this node of a partition has held all queries for over 5 s.}
        unpartitioned: {type: string, description: The tables that a migration has made ordinary.}
        in_doubt: {type: integer, description: The number of transactions in doubt on the master.}
        unfinished: {type: integer, description: The number of decided transactions that the master cannot finish.}
        move: {type: string}
        archive_error: {type: [string, "null"], description: Why the node cannot write the archive.}
        salvage:
          description: The files with changes that this node had and the cluster lacks.
          type: [array, "null"]
          items: {type: string}
        links:
          description: The implementation of each link at the node's end, or null if the link does not exist.
          type: object
          properties:
            records: &link {type: [string, "null"], enum: [libnng, own, null]}
            acks: *link
            heartbeats: *link
    Event:
      type: object
      required: [time, mono_ms, event, text]
      properties:
        time: {type: string, format: date-time}
        mono_ms: {type: integer, format: int64, description: "A monotonic time, for computing differences."}
        event: {type: string, examples: [master-ready]}
        text: {type: string}
        host: {type: string}
        node: {type: string}
        term: {type: integer, format: int64}
        last_term: {type: integer, format: int64}
        lsn: {$ref: "#/components/schemas/Lsn"}
        pid: {type: integer}
        code: {type: integer, description: The exit code of the process.}
        signal: {type: integer}
        restart_ms: {type: integer, description: The delay until the process is restarted.}
        silent_ms: {type: integer, description: How long the node had not responded.}
        outage_ms: {type: integer, description: The time since the loss of the master was detected.}
        outage_heard_ms: {type: integer, description: The time since the lost master's last heartbeat.}
    LoadSample:
      description: >-
        The load of one node in one interval. Percentiles are estimates, for the successful requests. A percentile above
        10 s is the mean of the requests that took more than 10 s.
      type: object
      required: [time, node, reads, writes, forwarded, p50_us, p99_us, quorum_p50_us, quorum_p99_us]
      properties:
        time: {type: string, format: date-time, description: The start of the interval.}
        node: {type: string}
        reads: {type: integer}
        writes: {type: integer}
        forwarded: {type: integer}
        p50_us: {type: integer, format: int64}
        p99_us: {type: integer, format: int64}
        quorum_p50_us: {type: integer, format: int64}
        quorum_p99_us: {type: integer, format: int64}
        client_errors: {type: integer, description: Failed requests whose error code has a status of 4xx.}
        server_errors: {type: integer, description: Failed requests whose error code has a status of 5xx.}
        overloaded: {type: integer, description: The part of client_errors with the code OVERLOADED. Omitted if 0.}
        waits: {type: integer, description: Statements that began to wait for claims or row locks. Omitted if 0.}
        deadlocks: {type: integer, description: Deadlocks between claims or row locks. Omitted if 0.}
        wait_timeouts: {type: integer, description: Waits for claims that reached their time limit. Omitted if 0.}
        conflicts: {type: integer, description: Transactions that failed with SQLITE_BUSY. Omitted if 0.}
        row_waiters:
          type: integer
          description: The most requests that waited at once for claims, row locks or keys. Omitted if 0.
        write_lock_waiters:
          type: integer
          description: The most requests that waited at once in the writer for the write lock. Omitted if 0.
        cpu_us: {type: integer, format: int64}
        memory_bytes: {type: integer, format: int64}
    ArchiveRange:
      description: A backup or the start of the log, and the last record before a gap or the end. An unknown time is 0.
      type: object
      required: [lsn, time_us, to_lsn, to_time_us]
      properties:
        lsn: {$ref: "#/components/schemas/Lsn"}
        time_us: {type: integer, format: int64}
        to_lsn: {$ref: "#/components/schemas/Lsn"}
        to_time_us: {type: integer, format: int64}
        size_bytes: {type: integer, format: int64}
        proved: {type: boolean}
        error: {type: string, description: Why this backup cannot be restored.}
    SlowStatement:
      type: object
      required: [time, node, kind, elapsed_us, sql, plan]
      properties:
        time: {type: string, format: date-time}
        node: {type: string}
        kind: {type: string, examples: [write]}
        elapsed_us: {type: integer, format: int64}
        sql: {type: string, description: The statement without its literal values.}
        plan: {type: [string, "null"], description: The query plan.}
        plan_depths:
          type: array
          items: {type: integer}
          description: How deep each step of the plan is nested.
        hint: {type: string, description: "Advice, if its tables have several indexes and no statistics."}
