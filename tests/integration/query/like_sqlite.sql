-- What clients send: a request is a paragraph, a line a statement. test_like_sqlite.py gives them in this order to a cluster and to SQLite.

-- PRAGMAs show the schema as it is, right after it has changed
CREATE TABLE p(id INTEGER PRIMARY KEY, x TEXT COLLATE NOCASE, y REAL DEFAULT (1+1), UNIQUE(x,y))

PRAGMA table_list

PRAGMA index_list(p)

CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(id), x); 

CREATE INDEX i ON c(x)

PRAGMA foreign_key_list(p)

SELECT * FROM pragma_foreign_key_list('p')

PRAGMA index_list(p)

SELECT * FROM pragma_index_list('p')

PRAGMA table_info(p)

SELECT * FROM pragma_table_info('p')

PRAGMA table_xinfo(p)

SELECT * FROM pragma_table_xinfo('p')

PRAGMA foreign_key_check(p)

SELECT * FROM pragma_foreign_key_check('p')

PRAGMA foreign_key_list(c)

SELECT * FROM pragma_foreign_key_list('c')

PRAGMA index_list(c)

SELECT * FROM pragma_index_list('c')

PRAGMA table_info(c)

SELECT * FROM pragma_table_info('c')

PRAGMA table_xinfo(c)

SELECT * FROM pragma_table_xinfo('c')

PRAGMA foreign_key_check(c)

SELECT * FROM pragma_foreign_key_check('c')

PRAGMA index_info(i)

PRAGMA index_xinfo(i)

PRAGMA table_list

SELECT * FROM pragma_table_list ORDER BY name

SELECT m.name, i.* FROM sqlite_schema m, pragma_index_list(m.name) i WHERE m.type='table'

DROP INDEX i

PRAGMA index_list(c)

PRAGMA index_info(i)

SELECT * FROM pragma_index_list('c')

ALTER TABLE c ADD COLUMN z DEFAULT 5

PRAGMA table_info(c)

CREATE INDEX i ON c(z, x DESC) WHERE z>1

PRAGMA index_xinfo(i)

PRAGMA index_list(c)

CREATE TABLE d(a REFERENCES p ON DELETE CASCADE)
PRAGMA foreign_key_list(d)
PRAGMA table_list
ALTER TABLE d ADD COLUMN q REFERENCES c
PRAGMA foreign_key_list(d)
CREATE INDEX dq ON d(q)
PRAGMA index_list(d)
PRAGMA index_info(dq)

-- what a request has changed, and what it inserted last
INSERT INTO p(x) VALUES('a'),('b')
SELECT last_insert_rowid(), changes(), total_changes()
INSERT INTO c(p,x) VALUES(last_insert_rowid(), 'x'),(last_insert_rowid(),'y')
SELECT * FROM c
SELECT last_insert_rowid(), changes(), total_changes()
UPDATE p SET y=3
SELECT last_insert_rowid(), changes(), total_changes()
DELETE FROM c
SELECT last_insert_rowid(), changes(), total_changes()

SELECT last_insert_rowid(), changes(), total_changes()

CREATE TABLE log(id INTEGER PRIMARY KEY, l, c, t)

CREATE TRIGGER pa AFTER INSERT ON p BEGIN INSERT INTO log(l,c,t) VALUES(last_insert_rowid(), changes(), total_changes()); INSERT INTO log(l,c,t) VALUES(last_insert_rowid(), changes(), total_changes()); END

CREATE TRIGGER pb BEFORE INSERT ON p BEGIN INSERT INTO log(l,c,t) VALUES(last_insert_rowid(), changes(), total_changes()); END

INSERT INTO p(x,y) VALUES('q1',2),('q2',3) RETURNING id, last_insert_rowid(), changes(), total_changes()
SELECT last_insert_rowid(), changes(), total_changes()
SELECT * FROM log

INSERT INTO p(x,y) SELECT 'n'||value, changes()+last_insert_rowid() FROM json_each('[1,2,3]')
SELECT last_insert_rowid(), changes(), total_changes()
SELECT * FROM log
SELECT * FROM p

INSERT INTO log DEFAULT VALUES

INSERT INTO p(x,y) VALUES('zz',changes()) RETURNING changes()

UPDATE p SET y = last_insert_rowid() WHERE id=1
SELECT y FROM p WHERE id=1

INSERT OR IGNORE INTO p(id) VALUES(1)
SELECT last_insert_rowid(), changes(), total_changes()

INSERT INTO log(id) VALUES(0)
SELECT last_insert_rowid(), changes()

INSERT INTO log(id) VALUES(1000)
INSERT INTO log(id) VALUES(1000) ON CONFLICT DO UPDATE SET l=9
SELECT last_insert_rowid(), changes()

CREATE TABLE wr(a PRIMARY KEY, b) WITHOUT ROWID

INSERT INTO log(id) VALUES(2000)
INSERT INTO wr VALUES(1,last_insert_rowid())
SELECT last_insert_rowid(), changes()
SELECT * FROM wr

CREATE TABLE def(a DEFAULT (last_insert_rowid()), b DEFAULT (changes()), c DEFAULT(total_changes()), d)

INSERT INTO def(d) VALUES(1)
INSERT INTO def(d) VALUES(2)
SELECT * FROM def

CREATE TABLE e AS SELECT last_insert_rowid() AS a, changes() AS b
SELECT * FROM e
SELECT last_insert_rowid(), changes(), total_changes()

-- full text and R-trees, also in triggers and views
CREATE TABLE memo3(id INTEGER PRIMARY KEY, txt TEXT)

CREATE VIRTUAL TABLE f3 USING fts3(txt)

CREATE TRIGGER t3 AFTER INSERT ON memo3 BEGIN INSERT INTO f3(rowid, txt) VALUES(new.id, new.txt); END

INSERT INTO memo3(txt) VALUES('honey bee'),('bee')
SELECT last_insert_rowid(), changes(), total_changes()

CREATE VIEW v3 AS SELECT rowid AS id, txt FROM f3

SELECT * FROM v3

SELECT rowid, * FROM f3 WHERE f3 MATCH 'honey'

CREATE VIEW w3 AS SELECT rowid AS id, snippet(f3) s FROM f3 WHERE f3 MATCH 'bee'

SELECT * FROM w3

INSERT INTO f3(f3) VALUES('optimize')

INSERT INTO f3(f3) VALUES('rebuild')

INSERT INTO f3(f3) VALUES('integrity-check')

SELECT optimize(f3) FROM f3 LIMIT 1

SELECT optimize(f3) FROM f3

SELECT offsets(f3), hex(matchinfo(f3)) FROM f3 WHERE f3 MATCH 'bee'

UPDATE f3 SET txt='wasp' WHERE rowid=1
SELECT last_insert_rowid(), changes(), total_changes()

DELETE FROM f3 WHERE rowid=2
SELECT last_insert_rowid(), changes(), total_changes()

CREATE TABLE memo4(id INTEGER PRIMARY KEY, txt TEXT)

CREATE VIRTUAL TABLE f4 USING fts4(content="memo4", txt)

CREATE TRIGGER t4 AFTER INSERT ON memo4 BEGIN INSERT INTO f4(rowid, txt) VALUES(new.id, new.txt); END

INSERT INTO memo4(txt) VALUES('honey bee'),('bee')
SELECT last_insert_rowid(), changes(), total_changes()

CREATE VIEW v4 AS SELECT rowid AS id, txt FROM f4

SELECT * FROM v4

SELECT rowid, * FROM f4 WHERE f4 MATCH 'honey'

CREATE VIEW w4 AS SELECT rowid AS id, snippet(f4) s FROM f4 WHERE f4 MATCH 'bee'

SELECT * FROM w4

INSERT INTO f4(f4) VALUES('optimize')

INSERT INTO f4(f4) VALUES('rebuild')

INSERT INTO f4(f4) VALUES('integrity-check')

SELECT optimize(f4) FROM f4 LIMIT 1

SELECT optimize(f4) FROM f4

SELECT offsets(f4), hex(matchinfo(f4)) FROM f4 WHERE f4 MATCH 'bee'

UPDATE f4 SET txt='wasp' WHERE rowid=1
SELECT last_insert_rowid(), changes(), total_changes()

DELETE FROM f4 WHERE rowid=2
SELECT last_insert_rowid(), changes(), total_changes()

CREATE TABLE memo5(id INTEGER PRIMARY KEY, txt TEXT)

CREATE VIRTUAL TABLE f5 USING fts5(txt, content='memo5', content_rowid='id')

CREATE TRIGGER t5 AFTER INSERT ON memo5 BEGIN INSERT INTO f5(rowid, txt) VALUES(new.id, new.txt); END

INSERT INTO memo5(txt) VALUES('honey bee'),('bee')
SELECT last_insert_rowid(), changes(), total_changes()

CREATE VIEW v5 AS SELECT rowid AS id, txt FROM f5

SELECT * FROM v5

SELECT rowid, * FROM f5 WHERE f5 MATCH 'honey'

CREATE VIEW w5 AS SELECT rowid AS id, snippet(f5,0,'<','>','',5) s FROM f5 WHERE f5 MATCH 'bee'

SELECT * FROM w5

INSERT INTO f5(f5) VALUES('optimize')

INSERT INTO f5(f5) VALUES('rebuild')

INSERT INTO f5(f5) VALUES('integrity-check')

UPDATE f5 SET txt='wasp' WHERE rowid=1
SELECT last_insert_rowid(), changes(), total_changes()

DELETE FROM f5 WHERE rowid=2
SELECT last_insert_rowid(), changes(), total_changes()

CREATE VIRTUAL TABLE voc USING fts5vocab(f5, row)

SELECT * FROM voc

CREATE VIEW voc2 AS SELECT * FROM voc

SELECT * FROM voc2

CREATE VIEW bm AS SELECT rowid, bm25(f5) b, highlight(f5,0,'<','>') h FROM f5 WHERE f5 MATCH 'bee'

SELECT * FROM bm

SELECT rank, * FROM f5('bee') ORDER BY rank

CREATE VIRTUAL TABLE box USING rtree(id, x0, x1, +note)

CREATE TABLE spot(id INTEGER PRIMARY KEY, x REAL)

CREATE TRIGGER sp AFTER INSERT ON spot BEGIN INSERT INTO box VALUES(new.id,new.x,new.x,'n'); END

INSERT INTO spot(x) VALUES(1.5),(2.5)

CREATE VIEW bx AS SELECT * FROM box WHERE x0<2

SELECT * FROM bx

SELECT rtreecheck('box')

INSERT INTO box(x0,x1) VALUES(1,2)
SELECT last_insert_rowid(), changes()

ALTER TABLE memo3 RENAME COLUMN txt TO body

ALTER TABLE memo4 RENAME TO memo44

ALTER TABLE p DROP COLUMN y

-- JSON in the schema
CREATE TABLE a1(b TEXT CHECK(json_valid(b)))

INSERT INTO a1 VALUES('{')

INSERT INTO a1 VALUES('{"a":[1,2]}')

CREATE TABLE a2(b TEXT, k AS (json_extract(b,'$.a')), s AS (b->>'$.a[1]') STORED, t DEFAULT (json_array(1,2)))

INSERT INTO a2(b) SELECT b FROM a1

SELECT * FROM a2

CREATE INDEX a2i ON a2(b->>'a')

SELECT * FROM a2 WHERE b->>'a' = '[1,2]'

EXPLAIN QUERY PLAN SELECT * FROM a2 WHERE b->>'a' = '[1,2]'

CREATE VIEW a4 AS SELECT json_object('a',1) AS o, (SELECT json_group_array(value) FROM json_each('[3,4]')) g

SELECT o FROM a4

SELECT * FROM a4

CREATE VIEW pv AS SELECT * FROM pragma_table_info('a2')

SELECT * FROM pv

CREATE VIEW dv AS SELECT * FROM dbstat

SELECT * FROM dv

-- statements that write and may have rows
PRAGMA incremental_vacuum

PRAGMA incremental_vacuum(5)

PRAGMA user_version=7

PRAGMA user_version

PRAGMA application_id=7

PRAGMA application_id

PRAGMA optimize

PRAGMA integrity_check

PRAGMA quick_check

PRAGMA integrity_check(a2)

PRAGMA foreign_key_check

ANALYZE

SELECT * FROM sqlite_stat1 ORDER BY 1,2

REINDEX

PRAGMA encoding

PRAGMA foreign_keys

PRAGMA freelist_count

PRAGMA page_size

DELETE FROM a1 WHERE 0 RETURNING *

UPDATE a1 SET b=b RETURNING b, rowid AS r

EXPLAIN QUERY PLAN DELETE FROM a1

-- aggregates, windows, recursion
CREATE TABLE emp(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, dept TEXT, pay REAL, boss INT REFERENCES emp(id) ON DELETE SET NULL)

INSERT INTO emp(name,dept,pay,boss) VALUES('Ann','x',10,NULL),('Bob','x',20.5,1),('Cid','y',20.5,1),('Dee','y',5,3),('Eve',NULL,NULL,2)

SELECT name, dept, row_number() OVER (PARTITION BY dept ORDER BY pay DESC, name) rn, rank() OVER (ORDER BY pay), dense_rank() OVER w, lag(name,1,'-') OVER w, lead(name) OVER w, ntile(2) OVER w, percent_rank() OVER w, cume_dist() OVER w, first_value(name) OVER w, nth_value(name,2) OVER w FROM emp WINDOW w AS (ORDER BY pay, id) ORDER BY id

SELECT sum(pay) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW), avg(pay) FILTER (WHERE dept='x') OVER (), group_concat(name,'/') OVER (ORDER BY id RANGE UNBOUNDED PRECEDING) FROM emp

WITH RECURSIVE t(id,l) AS (SELECT id,0 FROM emp WHERE boss IS NULL UNION ALL SELECT e.id,l+1 FROM emp e JOIN t ON e.boss=t.id) SELECT substr('......',1,l)||name FROM t JOIN emp USING(id) ORDER BY t.l, t.id

SELECT dept, count(*), sum(pay), total(pay), avg(pay), min(name), max(name), group_concat(name) FROM emp GROUP BY dept HAVING count(*)>0 ORDER BY dept NULLS LAST

SELECT * FROM sqlite_sequence

-- rows that go, come and change
DELETE FROM emp WHERE id=1
SELECT * FROM emp
SELECT last_insert_rowid()

INSERT INTO emp(name) VALUES(NULL)

INSERT INTO emp(id,name,boss) VALUES(50,'Zed',999)

UPDATE emp SET pay=pay*1.1, dept=upper(dept) WHERE pay>5 RETURNING id, pay, typeof(pay), *

INSERT INTO emp(id,name) VALUES(2,'Bob2') ON CONFLICT(id) DO UPDATE SET name=excluded.name||'!', pay=coalesce(pay,0)+1 WHERE pay IS NOT NULL RETURNING *

INSERT INTO emp(id,name) VALUES(2,'Bob2') ON CONFLICT DO NOTHING RETURNING *

REPLACE INTO emp(id,name) VALUES(2,'New') RETURNING id

UPDATE OR IGNORE emp SET id=3 WHERE id=2

UPDATE emp SET id=3 WHERE id=2

UPDATE emp SET name=e.name||'2' FROM (SELECT id, name FROM emp) e WHERE e.id=emp.id AND emp.id>3 RETURNING emp.name

DELETE FROM emp ORDER BY id DESC LIMIT 1
SELECT count(*) FROM emp

-- STRICT tables, generated columns, affinities, collations
CREATE TABLE s(i INT, r REAL, t TEXT, b BLOB, a ANY) STRICT

INSERT INTO s VALUES('12', 3, 4.5, x'00', 'x'),(1.0, '1.5', 'q', NULL, 5)
SELECT *, typeof(i), typeof(r), typeof(t), typeof(a) FROM s

INSERT INTO s(i) VALUES('abc')

INSERT INTO s(b) VALUES('text')

INSERT INTO s(t) VALUES(x'00')

CREATE TABLE bad(a FOO) STRICT

CREATE TABLE g(a INT, b INT AS (a*2) VIRTUAL, c TEXT GENERATED ALWAYS AS (a||'-'||b) STORED UNIQUE, CHECK(a<100))

INSERT INTO g(a) VALUES(1),(2)
SELECT * FROM g
INSERT INTO g(a) VALUES(1)

INSERT INTO g(a) VALUES(100)

INSERT INTO g(a,b) VALUES(1,2)

CREATE TABLE aff(i INTEGER, n NUMERIC, r REAL, t TEXT, x BLOB, z, d DATE, bo BOOLEAN, v VARCHAR(3), de DECIMAL(5,2))

INSERT INTO aff VALUES('1','1.0','2','3.0','4','5','2024-01-01',true,'abcdef','1.50'),('x',1e30,'x',5,x'01',6.0,1,'yes',7,'abc'),(9223372036854775807,'9223372036854775808',9007199254740993,-0.0,-0.0,-0.0,NULL,false,'',0.1)

SELECT * FROM aff
SELECT typeof(i),typeof(n),typeof(r),typeof(t),typeof(x),typeof(z),typeof(d),typeof(bo),typeof(v),typeof(de) FROM aff

SELECT i='1', n=1, t=3, z='5', x=4, r='2', t='3.0', z=5.0, i<'a' FROM aff

SELECT * FROM aff WHERE i IN ('1',2) OR t IN (5) OR z BETWEEN 5 AND '6'

CREATE TABLE co(a TEXT COLLATE NOCASE PRIMARY KEY, b TEXT COLLATE RTRIM, c)
INSERT INTO co VALUES('a','x ',1),('B','x',2),('c','X',3)
SELECT * FROM co ORDER BY a
SELECT a FROM co WHERE a='b' OR b='x  '
SELECT DISTINCT b FROM co
SELECT max(a COLLATE BINARY) FROM co

INSERT INTO co VALUES('A','','')

-- names, texts, dates, JSON
SELECT "a" FROM co
SELECT 'it''s', `a`, [a] FROM co LIMIT 1

SELECT date('2024-01-31','+1 month'), datetime(0,'unixepoch'), julianday('2000-01-01'), strftime('%s','2000-01-01'), time('25:00'), date('now','start of year') <= date('now'), unixepoch('1970-01-02')

SELECT key, value, type, atom, fullkey, path FROM json_tree('{"a":[1,{"b":null}],"c":"x"}')

SELECT json_extract('{"a":{"b":[1,2]}}','$.a.b[1]','$.x'), '{"a":1}'->'a', '{"a":"q"}'->>'$.a', json_group_array(value), json_group_object(key,value) FROM json_each('[3,4.0,"x"]')

SELECT json('{bad')

-- compounds, joins, subqueries
SELECT 1 UNION SELECT 2 UNION ALL SELECT 2 EXCEPT SELECT 1
SELECT 1,2 INTERSECT SELECT 1,2
VALUES(1,2),(3,4)

SELECT 1 UNION SELECT 1,2

SELECT a.name, b.name FROM emp a LEFT JOIN emp b ON a.boss=b.id
SELECT a.name, b.name FROM emp a FULL JOIN emp b ON a.boss=b.id ORDER BY 1,2
SELECT * FROM emp NATURAL JOIN co
SELECT count(*) FROM emp, co

SELECT (SELECT name FROM emp WHERE id=3), EXISTS(SELECT 1 FROM emp WHERE id=99), (1,2)<(1,3), (SELECT 1,2)=(1,2), 3 IN (SELECT id FROM emp)

-- literals and operators
SELECT CASE WHEN NULL THEN 1 ELSE 2 END, NULL IS NOT DISTINCT FROM NULL, 5%3, -5%3, 5/2, 5/2.0, 1/0, 5%0, ~5, 1<<65, 1<<-1, 'a'||NULL, NOT 'a', +'1', -'1a', 0x10, 1_000

SELECT 9223372036854775807+1, -9223372036854775808, 9223372036854775808, 1e400, -1e400, 0.1+0.2, 1e15, 1e16, 123456789012345678, 1.0, 100.0, 1e100, 4.9e-324, 1.7976931348623157e308

SELECT sum(9223372036854775807) FROM (VALUES(1),(2))

SELECT abs(-9223372036854775808)

SELECT 'é', upper('é'), length('é🐻'), hex('é'), unicode('🐻'), char(128059), x'41'||'B', typeof(x'41'||'B'), instr('añb','b'), substr('añb',2,1), 'ª' LIKE 'ª', 'É' LIKE 'é', 'A' LIKE 'a', 'A' GLOB 'a'

SELECT 'a%' LIKE 'a\%' ESCAPE '\', 'ab' LIKE 'a\%' ESCAPE '\', like('a%','abc'), glob('a*','abc')

SELECT 'x' MATCH 'x'

-- errors, in SQLite's words
SELECT nofunc(1)

SELECT substr()

SELECT 1 FROM nowhere

SELECT nocol FROM emp

SELEC 1

SELECT 1 +

SELECT 'open

INSERT INTO emp VALUES(1)

INSERT INTO nowhere VALUES(1)

CREATE TABLE emp(a)

CREATE TABLE IF NOT EXISTS emp(a)

DROP TABLE nowhere

DROP TABLE IF EXISTS nowhere

DROP VIEW IF EXISTS emp

-- indexes, views, triggers
CREATE INDEX ei ON emp(lower(name)) WHERE pay IS NOT NULL
CREATE UNIQUE INDEX eu ON emp(dept, name DESC)
PRAGMA index_list(emp)
PRAGMA index_xinfo(ei)
PRAGMA table_list(emp)

EXPLAIN QUERY PLAN SELECT * FROM emp WHERE lower(name)='x' AND pay IS NOT NULL

EXPLAIN QUERY PLAN SELECT * FROM emp WHERE dept='x' ORDER BY name DESC

SELECT * FROM emp INDEXED BY eu WHERE dept='X'
SELECT * FROM emp NOT INDEXED WHERE dept='X'

SELECT * FROM emp INDEXED BY ei WHERE dept='X'

CREATE VIEW ev(n,p) AS SELECT name, pay FROM emp
SELECT * FROM ev ORDER BY 1
PRAGMA table_info(ev)

INSERT INTO ev VALUES(1,2)

CREATE TRIGGER evi INSTEAD OF INSERT ON ev BEGIN INSERT INTO emp(name,pay) VALUES(new.n,new.p); END

INSERT INTO ev VALUES('View',7)
SELECT changes(), total_changes(), last_insert_rowid()
SELECT name FROM emp WHERE pay=7

INSERT INTO ev VALUES('View2',8) RETURNING *

CREATE TABLE audit(what, old, new)
CREATE TRIGGER au AFTER UPDATE OF pay ON emp WHEN old.pay IS NOT new.pay BEGIN INSERT INTO audit VALUES('pay', old.pay, new.pay); SELECT CASE WHEN new.pay<0 THEN RAISE(ABORT,'no debts') END; END

UPDATE emp SET pay=99 WHERE id=3
SELECT * FROM audit

UPDATE emp SET pay=-1

CREATE TRIGGER ig BEFORE DELETE ON emp BEGIN SELECT RAISE(IGNORE); END
DELETE FROM emp
SELECT changes(), count(*) FROM emp
DROP TRIGGER ig

-- changed tables, foreign keys
ALTER TABLE emp RENAME TO staff
SELECT sql FROM sqlite_schema ORDER BY name

ALTER TABLE staff RENAME COLUMN dept TO unit
ALTER TABLE staff ADD COLUMN since TEXT DEFAULT '2020'
SELECT * FROM staff
SELECT sql FROM sqlite_master WHERE name LIKE 'e%' ORDER BY name

ALTER TABLE staff DROP COLUMN since

ALTER TABLE staff ADD COLUMN bad NOT NULL

ALTER TABLE staff DROP COLUMN name

ALTER TABLE staff ADD COLUMN c2 CHECK(c2>0)

CREATE TABLE par(id INTEGER PRIMARY KEY, u UNIQUE)
CREATE TABLE ch(p INT REFERENCES par ON DELETE CASCADE ON UPDATE CASCADE, q REFERENCES par(u) DEFERRABLE INITIALLY DEFERRED)

INSERT INTO par VALUES(1,'a'),(2,'b')
INSERT INTO ch VALUES(1,'a'),(2,NULL)
UPDATE par SET id=10 WHERE id=1
DELETE FROM par WHERE id=2
SELECT * FROM ch
SELECT changes(), total_changes()

INSERT INTO ch VALUES(77,NULL)

INSERT INTO ch(q) VALUES('later')
INSERT INTO par(u) VALUES('later')
SELECT * FROM ch

INSERT INTO ch(q) VALUES('never')

DROP TABLE par

PRAGMA foreign_key_check
PRAGMA foreign_key_list(ch)

CREATE TABLE k(a,b,PRIMARY KEY(a,b)) WITHOUT ROWID
INSERT INTO k VALUES(1,2),(1,3)
SELECT * FROM k ORDER BY b DESC
PRAGMA index_list(k)
PRAGMA index_info(sqlite_autoindex_k_1)

SELECT rowid FROM k

INSERT INTO k VALUES(1,2)

INSERT OR REPLACE INTO k VALUES(1,2)
SELECT changes()

-- odd names, WITHOUT ROWID, SQLite's own tables
CREATE TABLE "odd name"("a b" TEXT, "select" INT, "", "é" DEFAULT 'ü')
INSERT INTO "odd name" VALUES(1,2,3,4)
SELECT * FROM "odd name"
SELECT "a b" AS "x""y", "select" FROM "odd name"
PRAGMA table_info("odd name")

CREATE TABLE tt(a INTEGER PRIMARY KEY DESC, b)
INSERT INTO tt(b) VALUES(1)
SELECT rowid, a, _rowid_, oid FROM tt

CREATE TABLE ctas AS SELECT 1 AS a, 'x' AS b, 1.5 c, NULL d
SELECT * FROM ctas
PRAGMA table_info(ctas)

SELECT name, type, sql FROM sqlite_master WHERE type='index' ORDER BY name

SELECT count(*) FROM sqlite_temp_schema

SELECT * FROM sqlite_temp_master

CREATE TABLE sqlite_x(a)

DELETE FROM sqlite_schema

INSERT INTO sqlite_sequence VALUES('staff',1000)
INSERT INTO staff(name) VALUES('big')
SELECT max(id) FROM staff

UPDATE sqlite_sequence SET seq=5000 WHERE name='staff'
INSERT INTO staff(name) VALUES('bigger') RETURNING id

SELECT main.staff.id FROM main.staff LIMIT 1

SELECT * FROM temp.nothing

-- results
SELECT 1 AS a, 1 AS a, 2 AS "a:1", NULL

SELECT 1 WHERE 0
SELECT max(id) FROM staff WHERE 0
SELECT 1 LIMIT 0
SELECT 1 LIMIT -1
SELECT id FROM staff ORDER BY id LIMIT 2 OFFSET 1

SELECT count(*) FROM (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x<10000) SELECT x FROM c)

SELECT total_changes(), changes(), last_insert_rowid(), sqlite_version(), sqlite_source_id(), sqlite_compileoption_used('THREADSAFE')

SELECT printf('%s|%5d|%-5s|%.2f|%x|%c|%%|%q|%Q|%w', 'a', 5, 'b', 3.14159, 255, 'zz', 'it''s', 'it''s', 'a"b'), format('%!.30g', 0.1), printf('%,d', 1234567)

SELECT replace('aaa','a','bb'), trim('xxaxx','x'), ltrim('  a'), soundex('Robert'), quote(1.5), quote(x'00ff'), quote('a''b'), quote(NULL), round(2.5), round(-2.5), round(1.005,2), round(1e20), likelihood(1,0.5)

-- PRAGMAs
PRAGMA table_info(nowhere)
PRAGMA index_list(nowhere)
PRAGMA foreign_key_list(nowhere)
PRAGMA table_xinfo(g)

PRAGMA user_version = 5
PRAGMA user_version
PRAGMA main.user_version

PRAGMA integrity_check
PRAGMA quick_check(1)
PRAGMA main.integrity_check(staff)

PRAGMA encoding
PRAGMA page_size
PRAGMA foreign_keys
PRAGMA freelist_count

SELECT * FROM pragma_table_info('staff') WHERE pk
SELECT m.name, p.name FROM sqlite_schema m, pragma_table_xinfo(m.name) p WHERE m.type='table' ORDER BY 1, p.cid

-- many rows; more full text
CREATE TABLE big(a, b)
INSERT INTO big SELECT value, hex(zeroblob(value%50)) FROM (WITH RECURSIVE c(value) AS (SELECT 1 UNION ALL SELECT value+1 FROM c WHERE value<3000) SELECT * FROM c)
CREATE INDEX bb ON big(b,a)
ANALYZE big
SELECT * FROM sqlite_stat1 WHERE tbl='big'
DELETE FROM big WHERE a%2
SELECT changes(), count(*), sum(a) FROM big
SELECT b, count(*) FROM big GROUP BY b ORDER BY 2 DESC, 1 LIMIT 3

DELETE FROM big
SELECT changes(), total_changes()

CREATE VIRTUAL TABLE fz USING fts5(title, body, tokenize='porter unicode61 remove_diacritics 2', prefix='2 3')
INSERT INTO fz VALUES('Running bears','The café bears run'),('Other','none')
SELECT title, snippet(fz,1,'[',']','…',3), highlight(fz,0,'<b>','</b>') FROM fz WHERE fz MATCH 'run* AND cafe' ORDER BY rank
SELECT * FROM fz WHERE fz MATCH 'title:bear'
SELECT count(*) FROM fz('none OR running')

SELECT * FROM fz WHERE fz MATCH '"open'

SELECT * FROM fz WHERE fz MATCH 'nocol:x'

CREATE VIRTUAL TABLE gp USING geopoly(n)
INSERT INTO gp(_shape,n) VALUES('[[0,0],[1,0],[1,1],[0,0]]','tri')
SELECT n, geopoly_area(_shape), geopoly_json(_shape) FROM gp

SELECT ';' AS "a;b"
SELECT 1 -- comment
SELECT /* ; */ 2

SELECT a FROM (SELECT 1 a UNION ALL SELECT 2) WHERE a>1
SELECT x.* FROM (SELECT 1 a, 2 b) x
SELECT count(*) c, c FROM (SELECT 3 c)

SELECT group_concat(DISTINCT a), group_concat(a, '') FROM (VALUES(1),(1),(2)) v(a)

SELECT group_concat(column1, '') FROM (VALUES(1),(1),(2))
SELECT count(DISTINCT column1), sum(column1)*1.0/count(*) FROM (VALUES(1),(1),(2))

UPDATE staff SET name='x' LIMIT 1

SELECT median(1)

-- functions in indexes, and the searches that LIKE and GLOB allow
CREATE TABLE word(id INTEGER PRIMARY KEY, w TEXT COLLATE NOCASE, g TEXT, r AS (replace(g, 'a', 'b')) STORED, CHECK(instr(w, '#') = 0), CHECK(g NOT GLOB '*[!a-z]*'))
CREATE INDEX word_w ON word(w)
CREATE INDEX word_g ON word(g)
CREATE INDEX word_r ON word(replace(w, 'x', ''), upper(g)) WHERE w LIKE 'b%'
INSERT INTO word(w, g) VALUES('Bear','bear'),('bee','bee'),('Cub','cub'),('b%x','percent'),('BÄR','baer')

INSERT INTO word(w, g) VALUES('#','x')

INSERT INTO word(w, g) VALUES('y','UPPER')

EXPLAIN QUERY PLAN SELECT id FROM word WHERE w LIKE 'be%'
EXPLAIN QUERY PLAN SELECT id FROM word WHERE g GLOB 'be*'
EXPLAIN QUERY PLAN SELECT id FROM word WHERE w LIKE 'b%' AND replace(w, 'x', '') = 'b%'
EXPLAIN QUERY PLAN SELECT id FROM word WHERE g LIKE 'be%'

SELECT id FROM word WHERE w LIKE 'be%' ORDER BY id
SELECT id FROM word WHERE g GLOB 'be*' ORDER BY id
SELECT id FROM word WHERE w LIKE 'b%' AND replace(w, 'x', '') = 'b%'
SELECT id, r, w LIKE 'b\%%' ESCAPE '\', like('B_R', w), w LIKE 'bär', glob('b[a-e]*', g) FROM word ORDER BY id
SELECT group_concat(w, '|'), group_concat(DISTINCT length(w)) FROM (SELECT w FROM word ORDER BY id)
SELECT w LIKE 'a' ESCAPE 'ab' FROM word

UPDATE word SET g = trim(g, 'b') WHERE instr(lower(w), 'ear')
SELECT *, substr(w, -2), printf('%s-%05d', w, id), hex(w) FROM word ORDER BY w DESC, id
PRAGMA integrity_check
