"""Joins in parentheses, as SQLAlchemy writes them for many-to-many relations. SQLite gives them rowids."""
from support.group import Group
from support.harness import scenario

JOIN = "FROM post LEFT JOIN (link JOIN tag ON tag.id = link.tag) ON link.post = post.id"


@scenario(start=False)
def only_a_named_rowid_is_refused(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE post(id INTEGER PRIMARY KEY); CREATE TABLE tag(id INTEGER PRIMARY KEY);
            CREATE TABLE link(post INT, tag INT, PRIMARY KEY(post, tag)); ALTER TABLE link PARTITION BY (post);
            INSERT INTO post VALUES (1), (2); INSERT INTO tag VALUES (7); INSERT INTO link VALUES (1, 7);
            CREATE VIEW tagged(post, tag) AS SELECT post.id, tag.id """ + JOIN)
    for sql in ("SELECT post.id, tag.id " + JOIN, "SELECT * FROM tagged"):
        assert g.query(sql + " ORDER BY 1").rows == [[1, 7], [2, None]]
    g.ok("CREATE TABLE keyless(tag); INSERT INTO keyless VALUES (7), (8)")
    for write in "UPDATE keyless SET tag = tag", "DELETE FROM keyless":
        assert g.ok("%s WHERE tag IN (SELECT tag.id %s)" % (write, JOIN))["rows_affected"] == 1
    g.ok("CREATE VIEW numbered AS SELECT link.rowid AS n " + JOIN)
    for sql in ("SELECT link.[oid] " + JOIN, "SELECT n FROM numbered"):
        assert "rowid" in g.query(sql).must_fail(403, "FORBIDDEN")["message"]
