# faults.sed - the faults of SQLite 3.53.4 that Grizzly's build removes. make applies this file to the amalgamation.
#
# Each edit changes one line, and does nothing if a later version lacks that line. The lines that begin with "#probe"
# are a script whose last value is 1 without the fault. Every node runs them when it starts (common/sql/library.h).

# LEFT JOIN … AND name LIKE 'a%' loses the unmatched rows. sources.am leaves out LIKE_DOESNT_MATCH_BLOBS.
#probe CREATE TABLE u(id INTEGER PRIMARY KEY); CREATE TABLE tag(u INT, name TEXT COLLATE NOCASE, UNIQUE(u, name));
#probe INSERT INTO u VALUES (1);
#probe SELECT count(*) FROM u LEFT JOIN tag ON tag.u = u.id AND name LIKE 'a%'

# With statistics, DISTINCT loses rows under NULLS LAST. sources.am sets DISABLE_SKIPAHEAD_DISTINCT.
#probe CREATE TABLE t(a, b); CREATE INDEX i ON t(a, b); INSERT INTO t VALUES (NULL, 0), (1, 0), (2, 0);
#probe ANALYZE; UPDATE sqlite_stat1 SET stat = '9000 3000 1'; ANALYZE sqlite_schema;
#probe SELECT count(*) = 3 FROM (SELECT DISTINCT a FROM t ORDER BY a NULLS LAST LIMIT 9)

# a IN (SELECT b COLLATE NOCASE …) searches a binary index of a. indexInAffinityOk() must take the collation from both
# sides.
#probe CREATE TABLE t(a TEXT UNIQUE); CREATE TABLE s(b TEXT); INSERT INTO t VALUES ('Ann'); INSERT INTO s VALUES ('ann');
#probe SELECT count(*) FROM t WHERE a IN (SELECT b COLLATE NOCASE FROM s)
s/^\( *CollSeq \*pRet = \)\(sqlite3ExprCompareCollSeq(pParse, pX);\)$/\1pX->op==TK_IN \&\& ExprUseXSelect(pX) ? sqlite3BinaryCompareCollSeq(pParse, pX->pLeft, pX->x.pSelect->pEList->a[0].pExpr) : \2/

# x = a OR y = a becomes a IN (x, y), which has the collation of a. exprAnalyzeOrTerm() must make no IN of a term with
# another collation.
#probe CREATE TABLE t(a TEXT UNIQUE); CREATE TABLE s(x TEXT COLLATE NOCASE, y TEXT);
#probe INSERT INTO t VALUES ('Ann'); INSERT INTO s VALUES ('ann', 'bo');
#probe SELECT count(*) FROM s CROSS JOIN t WHERE x = a OR y = a
s/^\( *if( \)\(affRight!=0 && affRight!=affLeft\) ){$/\1(\2) || (sqlite3ExprCompareCollSeq(pParse, pOrTerm->pExpr) ?: db->pDfltColl)!=sqlite3ExprNNCollSeq(pParse, pOrTerm->pExpr->pLeft) ){/

# NOT IN looks for NULLs at the start of an index, but a descending one has them at its end. sqlite3FindInIndex() must
# skip such an index when NULLs matter. 3.53.4 is wrong for a single value, and 3.54.1 for a row value whose match is
# not the last entry.
#probe CREATE TABLE t(x, y); CREATE INDEX i ON t(x DESC, y DESC); INSERT INTO t VALUES (1, 1), (NULL, 5), (NULL, 1);
#probe SELECT (5 NOT IN (SELECT x FROM t)) IS NULL AND ((5, 5) NOT IN (SELECT x, y FROM t)) IS NULL
s/^ *if( pIdx->nColumn<nExpr ) continue;$/& if( prRhsHasNull \&\& memchr(pIdx->aSortOrder, 1, nExpr) ) continue;/

# Both 1 and '1' equal CAST(1 AS INT), so DISTINCT and GROUP BY give duplicates. wherePathSatisfiesOrderBy() must count
# a column as constant only if the comparison keeps its affinity.
#probe CREATE TABLE t(u); INSERT INTO t VALUES (1), ('1'), (1);
#probe SELECT count(*) = 2 FROM (SELECT DISTINCT u FROM t WHERE u = CAST(1 AS INT))
s/^\( *if( pColl2==0 || \)\(sqlite3StrICmp(pColl1->zName, pColl2->zName) ){\)$/\1!sqlite3IndexAffinityOk(pTerm->pExpr, sqlite3ExprAffinity(pOBExpr)) || \2/

# An added REAL column whose default is an integer above 2^53 gives its index another value than the table has.
# sqlite3ColumnDefault() must make it a REAL.
#probe CREATE TABLE t(a); INSERT INTO t VALUES (1); ALTER TABLE t ADD COLUMN r REAL DEFAULT 9007199254740993;
#probe CREATE INDEX i ON t(r); UPDATE t SET a = 2;
#probe SELECT integrity_check = 'ok' FROM pragma_integrity_check
s/^ *sqlite3VdbeAppendP4(v, pValue, P4_MEM);$/if( pCol->affinity==SQLITE_AFF_REAL \&\& (pValue->flags \& MEM_Int) ) sqlite3VdbeMemRealify(pValue); &/

# DROP COLUMN stores that default in the older rows, as an integer again. sqlite3AlterDropColumn() must read a column
# that has a default with its own affinity.
#probe CREATE TABLE t(a, b); INSERT INTO t VALUES (1, 2); ALTER TABLE t ADD COLUMN r REAL DEFAULT 9007199254740993;
#probe CREATE INDEX i ON t(r); ALTER TABLE t DROP COLUMN b;
#probe SELECT integrity_check = 'ok' FROM pragma_integrity_check
s/^ *pTab->aCol\[i\].affinity = SQLITE_AFF_NUMERIC;$/if( pTab->aCol[i].iDflt==0 ) &/

# IN converts its left side in place, so a later use of an aggregate, a GROUP BY column or NEW.x has another type.
# sqlite3ExprCodeIN() must convert a copy, unless the value is in a temporary register.
#probe CREATE TABLE t(r); INSERT INTO t VALUES (3.0); CREATE TABLE u(id INT); INSERT INTO u VALUES (3);
#probe SELECT typeof(max(r)) = 'real' FROM t HAVING max(r) IN (SELECT id FROM u)
s/^ *sqlite3VdbeAddOp4(v, OP_Affinity, rLhs, nVector, 0, zAff, nVector);$/if( nVector==1 \&\& iDummy==0 ){ sqlite3VdbeAddOp2(v, OP_SCopy, rLhs, ++pParse->nMem); rLhs = pParse->nMem; } &/

# The search of an index converts such a value in place too. codeAllEqualityTerms() must copy a single key, as it does
# several.
#probe CREATE TABLE t(r); INSERT INTO t VALUES ('3'); CREATE TABLE u(id INT UNIQUE); INSERT INTO u VALUES (3);
#probe SELECT typeof(r) = 'text' FROM t GROUP BY r HAVING (SELECT count(*) FROM u WHERE id = r)
s/^      if( nReg==1 ){$/      if( 0 ){/

# RIGHT and FULL JOIN give an unmatched row twice with (x, y) IN (…). sqlite3WhereRightJoinLoop() must leave that term
# out of its search.
#probe CREATE TABLE a(x); CREATE TABLE b(x, y); CREATE INDEX i ON b(x); CREATE TABLE s(x, y);
#probe INSERT INTO b VALUES (1, 1); INSERT INTO s VALUES (1, 1), (1, 2);
#probe SELECT count(*) = 1 FROM a RIGHT JOIN b ON a.x = b.x WHERE (b.x, b.y) IN (SELECT x, y FROM s)
s/^ *if( pTerm->prereqAll & ~mAll ) continue;$/& if( pTerm->pExpr->op==TK_IN \&\& sqlite3ExprIsVector(pTerm->pExpr->pLeft) ) continue;/

# A row that becomes the parent of older orphans can make the count of deferred violations negative. COMMIT refuses
# that, although sqlite3_db_status() reports no violation, so a partition would promise a commit that it cannot make.
# Valid table rebuilds also end with such a count. sqlite3VdbeCheckFkDeferred() must accept it.
#probe CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);
#probe INSERT INTO c VALUES (1); PRAGMA foreign_keys = ON;
#probe BEGIN; INSERT INTO c VALUES (1); INSERT INTO p VALUES (1); COMMIT; SELECT 1
s/^\( *if( (db->nDeferredCons+db->nDeferredImmCons)\)==0 ) return SQLITE_OK;$/\1<=0 ) return SQLITE_OK;/

# Every UPDATE computes the STORED columns again, but maintains their indexes only if their inputs are assigned. So it
# damages such an index after a function has changed its results. sqlite3Update() must count those columns as changed.
#probe CREATE TABLE t(n, g AS (1) STORED); CREATE INDEX i ON t(g); INSERT INTO t VALUES (0);
#probe PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '(1)', '(2)');
#probe PRAGMA writable_schema = RESET; UPDATE t SET n = 1;
#probe SELECT integrity_check = 'ok' FROM pragma_integrity_check
s/^\( *if( \)\(sqlite3ExprReferencesUpdatedColumn(\)$/\1(pTab->aCol[i].colFlags \& COLFLAG_STORED) || \2/

# NULL passes a CHECK, but ALTER TABLE … ADD CHECK refuses a row for which the condition is NULL.
#probe CREATE TABLE t(b); INSERT INTO t VALUES (NULL); ALTER TABLE t ADD CHECK (b > 0); SELECT 1
s/^\( *"FROM %Q.%Q WHERE (%.\*s) IS \)NOT TRUE",$/\1FALSE",/

# A STRICT table checks the type of a virtual column whenever it computes the value. Older versions never did, and their
# rows with another type can be neither read, corrected nor deleted. sqlite3ExprCodeGeneratedColumn() must check only a
# row that is being written, which is in registers.
#probe CREATE TABLE t(a ANY, g ANY AS (a)) STRICT; INSERT INTO t VALUES (1.5);
#probe PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'g ANY', 'g INT');
#probe PRAGMA writable_schema = RESET; SELECT g = 1.5 FROM t
s/^   && (pTab->tabFlags & TF_Strict)!=0$/& \&\& pParse->iSelfTab<0/

# In a join of one table with three others, a scan of those is priced above the dearest scan of the first. So no cost
# of a remote table can make SQLite begin with a small local one. computeMxChoice() must leave virtual tables out. The
# rows are right either way, so this has no probe.
s/^\( *if( nDep<=2\) ){$/\1 || IsVirtual(pFactTab->pSTab) ){/
