/* test_sink.c - the pure parts of grizzly-sink: URLs, ids, and Debezium's envelope. */
#include "common/config/sink_url.h"
#include "sink/envelope.h"
#include "sink/line.h"
#include "tests/unit/unit.h"

#define NOW_MS 7
/* In these texts an apostrophe stands for a quotation mark. */
#define BEAR(op, seq) "{'op':'" op "','seq':" #seq ",'id':'" #seq "-5be0c11d','lsn':78,'table':'bear',"
#define COMMIT(time)  "{'op':'commit','seq':9,'id':'9-5be0c11d','lsn':78,'time':'1970-01-01T00:00:" time "Z'}\n"
#define SOURCE(ts_ms, table, seq)                                                                                      \
	",'ts_ms':" #ts_ms ",'source':{'connector':'grizzly','ts_ms':" #ts_ms ",'db':'db','table':" table              \
	",'lsn':78,'seq':" #seq "}}\n"

static struct buf quoted(const char *text)
{
	struct buf b = {0};

	for (; *text != '\0'; text++)
		buf_put_u8(&b, *text == '\'' ? '"' : (uint8_t)*text);
	return b;
}

/* Compares the messages, each as a line "topic key value", or the error. */
static void expect(const char *lines, const char *wanted)
{
	struct buf batch = quoted(lines), expected = quoted(wanted), shown = {0};
	struct envelopes e = {0};
	struct errmsg em = {0};
	bool ok = envelopes_translate(&e, &batch, "db", NOW_MS, &em) == DB_OK;

	for (size_t i = 0; ok && i < e.count; i++) {
		const char *bytes = (const char *)e.bytes.data;
		const struct envelope *m = &e.items[i];

		buf_printf(&shown, "%s %.*s %.*s\n", bytes + m->topic_at, (int)m->key.len, bytes + m->key.at,
			   (int)m->value.len, bytes + m->value.at);
	}
	buf_put(&shown, em.text, strlen(em.text) + 1);
	buf_put_u8(&expected, 0);
	UNIT_STR_EQ((char *)shown.data, (char *)expected.data);
	envelopes_fini(&e);
	buf_fini(&batch);
	buf_fini(&expected);
	buf_fini(&shown);
}

/* clang-format off */
UNIT_TEST(rows_become_envelopes_and_a_delete_has_a_tombstone)
{
	expect(BEAR("insert", 1) "'key':['id'],'rowid':1,'new':{'id':1,'kg':310.0}}\n"
	       BEAR("update", 2) "'key':['id'],'rowid':1,'old':{'id':1,'kg':310.0},'new':{'id':1,'kg':null}}\n"
	       BEAR("delete", 3) "'key':['id'],'rowid':1,'old':{'id':1,'kg':null}}\n" COMMIT("01.234567"),
	       "db.bear {'id':1} {'before':null,'after':{'id':1,'kg':310.0},'op':'c'" SOURCE(1234, "'bear'", 1)
	       "db.bear {'id':1} {'before':{'id':1,'kg':310.0},'after':{'id':1,'kg':null},'op':'u'"
	       SOURCE(1234, "'bear'", 2)
	       "db.bear {'id':1} {'before':{'id':1,'kg':null},'after':null,'op':'d'" SOURCE(1234, "'bear'", 3)
	       "db.bear {'id':1} \n");
}

UNIT_TEST(a_changed_key_is_a_delete_and_a_create)
{
	expect(BEAR("update", 1) "'key':['b','a'],'old':{'a':1,'b':'x'},'new':{'a':2,'b':'x'}}\n",
	       "db.bear {'b':'x','a':1} {'before':{'a':1,'b':'x'},'after':null,'op':'d'" SOURCE(7, "'bear'", 1)
	       "db.bear {'b':'x','a':1} \n"
	       "db.bear {'b':'x','a':2} {'before':null,'after':{'a':2,'b':'x'},'op':'c'" SOURCE(7, "'bear'", 1));
	expect(BEAR("update", 1) "'key':[],'rowid':2,'old_rowid':1,'old':{'rowid':0},'new':{'rowid':0}}\n",
	       "db.bear {'rowid':1} {'before':{'rowid':0},'after':null,'op':'d'" SOURCE(7, "'bear'", 1)
	       "db.bear {'rowid':1} \n"
	       "db.bear {'rowid':2} {'before':null,'after':{'rowid':0},'op':'c'" SOURCE(7, "'bear'", 1));
	expect(BEAR("update", 1) "'key':['a'],'rowid':2,'old_rowid':1,'old':{'a':0},'new':{'a':0}}\n",
	       "db.bear {'a':0} {'before':{'a':0},'after':{'a':0},'op':'u'" SOURCE(7, "'bear'", 1));
}

UNIT_TEST(the_rows_of_a_renamed_table_are_marked)
{
	expect(BEAR("insert", 1) "'renamed':true,'key':['id'],'new':{'id':1}}\n",
	       "db.bear {'id':1} {'before':null,'after':{'id':1},'op':'c','ts_ms':7,'source':{'connector':'grizzly',"
	       "'ts_ms':7,'db':'db','table':'bear','lsn':78,'seq':1,'renamed':true}}\n");
}

UNIT_TEST(values_stay_exact)
{
	expect(BEAR("insert", 1) "'key':['\\''],'new':{'\\'':{'$blob':'AP8='},'i':-9223372036854775808,'r':1e+300,"
	       "'t':'\\u0000\\n','p':{'$real':'inf'},'m':{'$real':'-inf'}}}\n",
	       "db.bear {'\\'':'AP8='} {'before':null,'after':{'\\'':'AP8=','i':-9223372036854775808,'r':1e+300,"
	       "'t':'\\u0000\\n','p':'Infinity','m':'-Infinity'},'op':'c'" SOURCE(7, "'bear'", 1));
}

UNIT_TEST(each_event_has_the_time_of_its_own_commit)
{
	expect("{'op':'snapshot','lsn':78}\n"
	       "{'op':'insert','lsn':78,'table':'t','key':[],'rowid':1,'new':{'a':1}}\n"
	       "{'op':'position','seq':0,'id':'0-5be0c11d','lsn':78}\n"
	       "{'op':'schema','seq':1,'id':'1-5be0c11d','lsn':78,'sql':'A'}\n" COMMIT("01")
	       "{'op':'schema','seq':3,'id':'3-5be0c11d','lsn':78,'sql':'B'}\n" COMMIT("02")
	       "{'op':'schema','seq':5,'id':'5-5be0c11d','lsn':78,'sql':'C'}\n",
	       "db.t {'rowid':1} {'before':null,'after':{'a':1},'op':'r'" SOURCE(7, "'t'", null)
	       "db {'databaseName':'db'} {'ddl':'A'" SOURCE(1000, "null", 1)
	       "db {'databaseName':'db'} {'ddl':'B'" SOURCE(2000, "null", 3)
	       "db {'databaseName':'db'} {'ddl':'C'" SOURCE(7, "null", 5));
}
/* clang-format on */

UNIT_TEST(different_tables_get_different_valid_topics)
{
	const char *tables[] = {"a_b", "a b", "a/b", "bär", "%0244d", "%0246d", "%0247d", "%0248d"};
	struct buf batch = {0};
	struct envelopes e = {0};
	struct errmsg em = {0};

	for (size_t i = 0; i < 8; i++) {
		buf_puts(&batch, "{\"op\":\"insert\",\"rowid\":1,\"table\":\"");
		buf_printf(&batch, tables[i], 0);
		buf_puts(&batch, "\"}\n");
	}
	UNIT_OK(envelopes_translate(&e, &batch, "db", NOW_MS, &em), &em);
	CU_ASSERT_EQUAL_FATAL(e.count, 8);
	for (size_t i = 0; i < e.count; i++) {
		const char *topic = (const char *)e.bytes.data + e.items[i].topic_at;

		UNIT_EQ(strspn(topic, KAFKA_NAME_CHARS), strlen(topic));
		UNIT_LE(strlen(topic), KAFKA_TOPIC_MAX);
		UNIT_EQ(strchr(topic, '-') == NULL, i == 0 || i == 4 || i == 5);
		for (size_t k = 0; k < i; k++)
			CU_ASSERT_STRING_NOT_EQUAL(topic, e.bytes.data + e.items[k].topic_at);
	}
	envelopes_fini(&e);
	buf_fini(&batch);
}

UNIT_TEST(a_malformed_line_fails_the_batch)
{
	expect("[]\n", "cannot read an event: an object is expected");
	expect(BEAR("insert", 1) "'new':{'a':{}}}\n",
	       "cannot read an event: the object is neither a $blob nor a $real");
	expect(BEAR("insert", 1) "'key':['id'],'new':{'a':1}}\n", "an event lacks its op, table, key or time");
	expect(COMMIT("x"), "an event lacks its op, table, key or time");
}

UNIT_TEST(the_last_id_is_not_a_column_or_a_snapshot_row)
{
	struct buf batch = quoted(COMMIT("01") "{'op':'insert','new':{'id':'1-00000000'}}\n");
	struct buf snapshot = quoted("{'op':'snapshot','lsn':78}\n");
	char id[LINE_ID_MAX];
	struct errmsg em = {0};

	UNIT_OK(line_last_id(id, &batch, &em), &em);
	UNIT_STR_EQ(id, "9-5be0c11d");
	UNIT_OK(line_last_id(id, &snapshot, &em), &em);
	UNIT_STR_EQ(id, "");
	buf_fini(&batch);
	buf_fini(&snapshot);
}

UNIT_TEST(urls_are_split_or_refused_without_showing_secrets)
{
	static const char *const good[][3] = {{"https://u:secret@h:1/a@b?c", "h:1", "/a@b?c"},
					      {"http://[::1]?secret", "[::1]", "/?secret"},
					      {"nng+ipc:///run/a b", "/run/a b", "/"},
					      {"kafka://a:1,b:2/db.x", "a:1,b:2", "db.x"}};
	static const char *const bad[] = {"ftp://secret",        "http:///secret",       "http://h/secret x",
					  "http://u:secret/@h",  "nng+tcp://h:1/secret", "kafka://u:secret@h:1/db",
					  "kafka://h:1/secret?", "kafka://h:1",          "kafka://h:1/.."};
	struct sink_url t;
	struct errmsg em = {0};

	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		UNIT_OK(sink_url_parse(&t, good[i][0], &em), &em);
		UNIT_STR_EQ(t.host, good[i][1]);
		UNIT_STR_EQ(t.path, good[i][2]);
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		UNIT_EQ(sink_url_parse(&t, bad[i], &em), DB_INVALID);
		CU_ASSERT_PTR_NULL(strstr(em.text, "secret"));
	}
}
