/* test_bucket.c - the pure parts of the S3 client. No test here sends a request. */
#include <stdio.h>

#include "common/bucket/listing.h"
#include "common/bucket/response.h"
#include "common/bucket/signature.h"
#include "tests/unit/unit.h"

#define SECOND_US          UINT64_C(1000000)
#define LAST_PAGE(entries) "<ListBucketResult><IsTruncated>false</IsTruncated>" entries "</ListBucketResult>"
#define FAULT(elements)    "<Error>" elements "</Error>"
#define OBJECT(key)                                                                                                    \
	"<Contents><Key>" key "</Key><LastModified>1970-01-01T00:00:02.000Z</LastModified><Size>7</Size></Contents>"

static void check_object_url(const char *url, const char *endpoint, const char *region, const char *expected)
{
	struct errmsg em = {0};
	struct buf text = {0};
	struct location l;

	UNIT_OK(location_init(&l, url, endpoint, region, &em), &em);
	buf_puts(&text, l.base_url);
	CU_ASSERT(location_put_object(&text, &l, "a/b=:+ \xc3\xa9"));
	UNIT_STR_EQ((const char *)text.data, expected);
	buf_fini(&text);
}

UNIT_TEST(the_bucket_is_in_the_host_name_at_aws_or_on_request)
{
	check_object_url("s3://b/p", "https://{bucket}.h:443", "r", "https://b.h/p/a/b%3D%3A%2B%20%C3%A9");
#define KEY "a/b%3D%3A%2B%20%C3%A9"
	check_object_url("s3://b/p/q/", "", "eu-west-1", "https://b.s3.eu-west-1.amazonaws.com/p/q/" KEY);
	check_object_url("s3://b", "", "cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/" KEY);
	check_object_url("s3://b.c/p", "", "us-east-1", "https://s3.us-east-1.amazonaws.com/b.c/p/" KEY);
	check_object_url("s3://b/p", "http://[::1]:443/", "auto", "http://[::1]:443/b/p/" KEY);
	check_object_url("s3://b/p", "https://store:443", "auto", "https://store/b/p/" KEY);
}

UNIT_TEST(bad_settings_are_named_but_not_repeated)
{
	static const char *const cases[][4] = {{"s3://user:hidden@b/p", "", "r", "s3://BUCKET/PREFIX"},
					       {"s3://b/../p", "", "r", "s3://BUCKET/PREFIX"},
					       {"s3://b", "http://user:hidden@h", "r", "archive.endpoint"},
					       {"s3://b", "http://h/hidden", "r", "archive.endpoint"},
					       {"s3://b", "h:9000", "r", "archive.endpoint"},
					       {"s3://b", "", "hidden/", "archive.region"}};
	struct errmsg em = {0};
	struct location l;

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		UNIT_EQ(location_init(&l, cases[i][0], cases[i][1], cases[i][2], &em), DB_INVALID);
		UNIT_CONTAINS(em.text, cases[i][3]);
		CU_ASSERT(strstr(em.text, "hidden") == NULL);
	}
}

UNIT_TEST(a_name_cannot_leave_its_folder)
{
	static const char *const names[] = {"", "a/../../b", "./a", "a//b", "a/", "/a", ".."};
	const struct location l = {.prefix = "p/"};
	struct buf path = {0};

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		CU_ASSERT(!location_put_object(&path, &l, names[i]));
	CU_ASSERT(location_put_object(&path, &l, "a/.../.b"));
	buf_fini(&path);
}

UNIT_TEST(the_query_of_a_listing_is_canonical)
{
	const struct bucket_query query = {.prefix = "c/", .start_after = "c/1", .folders = true, .limit = 2};
	struct buf path = {0};

	location_put_list(&path, &(struct location){.prefix = "p/"}, &query, "");
	UNIT_STR_EQ((const char *)path.data,
		    "/?delimiter=%2F&list-type=2&max-keys=2&prefix=p%2Fc%2F&start-after=p%2Fc%2F1");
	buf_clear(&path);
	location_put_list(&path, &(struct location){.root = "/b"}, &(struct bucket_query){0}, "+/=");
	UNIT_STR_EQ((const char *)path.data, "/b?continuation-token=%2B%2F%3D&list-type=2&prefix=");
	buf_fini(&path);
}

/* The values are those of the example "Get Bucket (List Objects)" in S3's documentation. */
UNIT_TEST(the_signature_matches_the_example_of_aws)
{
	const struct location l = {.base_url = "https://examplebucket.s3.amazonaws.com", .region = "us-east-1"};
	const struct credentials c = {.key_id = "ID", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
	struct signature s;

	CU_ASSERT(signature_hash_body(&s, NULL, 0));
	CU_ASSERT(signature_sign(&s, "GET", &l, "/?max-keys=2&prefix=J", &c, 1369353600 * SECOND_US));
	UNIT_STR_EQ(s.headers[3], "Authorization: AWS4-HMAC-SHA256 Credential=ID/20130524/us-east-1/s3/aws4_request, "
				  "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
				  "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
	CU_ASSERT(s.headers[4] == NULL);
}

/* token is NULL for the last page. */
static enum db_err add_page(struct listing *l, const char *entries, const char *token)
{
	char page[2048];

	snprintf(
	    page, sizeof(page),
	    "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"x\"><Prefix/><KeyCount>1</KeyCount>%s<IsTruncated>%s"
	    "</IsTruncated><NextContinuationToken>%s</NextContinuationToken></ListBucketResult>",
	    entries, token != NULL ? "true" : "false", token != NULL ? token : "");
	return listing_add_page(l, (struct xml){page, strlen(page)}, NULL);
}

UNIT_TEST(a_listing_is_sorted_and_has_only_the_requested_names)
{
	struct bucket_listing out = {0};
	struct listing l = {.prefix = "shop/", .query = &(struct bucket_query){.start_after = "a"}, .out = &out};

	UNIT_EQ(add_page(&l, OBJECT("shop/b/1") OBJECT("shop2/c") OBJECT("shop/") OBJECT("shop/a"), "+&amp;"), DB_OK);
	UNIT_STR_EQ(l.token, "+&");
	UNIT_EQ(add_page(&l, OBJECT("shop/b.&lt;&#34;&#xe9;") OBJECT("shop/b/1"), "2"), DB_OK);
	UNIT_EQ(add_page(&l, "<CommonPrefixes><Prefix>shop/aa/</Prefix></CommonPrefixes>", NULL), DB_OK);
	UNIT_STR_EQ(l.token, "");
	CU_ASSERT_EQUAL_FATAL(out.count, 3);
	UNIT_STR_EQ(out.entries[0].name, "aa/");
	UNIT_STR_EQ(out.entries[1].name, "b.<\"\xc3\xa9");
	UNIT_STR_EQ(out.entries[2].name, "b/1");
	UNIT_EQ(out.entries[2].size, 7);
	UNIT_EQ(out.entries[2].modified_us, 2 * SECOND_US);
	bucket_listing_fini(&out);

	l = (struct listing){.prefix = "", .query = &(struct bucket_query){.limit = 1}, .out = &out};
	UNIT_EQ(add_page(&l, OBJECT("a") OBJECT("b"), "more"), DB_OK);
	CU_ASSERT(out.count == 1 && l.token[0] == '\0');
	bucket_listing_fini(&out);
}

UNIT_TEST(a_listing_may_have_cdata_comments_references_and_prefixes)
{
	static const char page[] =
	    "<s3:ListBucketResult xmlns:s3='x'><s3:Prefix>top</s3:Prefix><s3:IsTruncated>false</s3:IsTruncated>"
	    "<s3:CommonPrefixes><s3:Prefix>d/</s3:Prefix></s3:CommonPrefixes></s3:ListBucketResult>";
	static const struct {
		const char *entries, *name;
	} cases[] = {
	    {OBJECT("<![CDATA[a</Key>&amp;]]>"), "a</Key>&amp;"},
	    {"<!-- " OBJECT("hidden") " -->" OBJECT("a<!-- comment -->b"), "ab"},
	    {OBJECT("&#0000000000065;&#x000000000001F43B;"), "A\xf0\x9f\x90\xbb"},
	};
	struct bucket_listing out = {0};
	struct listing l = {.prefix = "", .query = &(struct bucket_query){0}, .out = &out};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		UNIT_EQ(add_page(&l, cases[i].entries, NULL), DB_OK);
		UNIT_EQ(out.count, 1);
		UNIT_STR_EQ(out.count > 0 ? out.entries[0].name : "", cases[i].name);
		bucket_listing_fini(&out);
		l.greatest = NULL;
	}
	UNIT_EQ(listing_add_page(&l, (struct xml){page, strlen(page)}, NULL), DB_OK);
	CU_ASSERT(out.count == 1 && strcmp(out.entries[0].name, "d/") == 0);
	bucket_listing_fini(&out);
}

static void expect_refusal(const char *page, const char *why)
{
	struct bucket_listing out = {0};
	struct listing l = {.prefix = "", .query = &(struct bucket_query){0}, .out = &out};
	struct errmsg em = {0};

	UNIT_EQ(listing_add_page(&l, (struct xml){page, strlen(page)}, &em), DB_REFUSED);
	UNIT_CONTAINS(em.text, why);
	bucket_listing_fini(&out);
}

UNIT_TEST(a_listing_with_a_dtd_or_deep_or_broken_xml_is_refused)
{
	struct buf deep = {0};

	expect_refusal("<!DOCTYPE ListBucketResult [<!ENTITY e 'x'>]>" LAST_PAGE(""), "DTD");
	expect_refusal("<!DOCTYPE ListBucketResult SYSTEM 'listing.dtd'>" LAST_PAGE(""), "DTD");
	expect_refusal(LAST_PAGE("<Name>&e;</Name>"), "undefined entity");
	expect_refusal(LAST_PAGE(OBJECT("a") "<Contents><Key>b</Key>"), "mismatched tag");
	expect_refusal(LAST_PAGE(OBJECT("a<b/>c")), "malformed <Contents>");
	expect_refusal(LAST_PAGE(OBJECT("a") "<Contents><Key>b</Key></Contents>"), "malformed <Contents>");
	expect_refusal(LAST_PAGE("<Prefix>a</Prefix><CommonPrefixes/>"), "malformed <CommonPrefixes>");
	expect_refusal("<Other><IsTruncated>false</IsTruncated></Other>", "not an S3 listing");
	expect_refusal("", "not an S3 listing");
	for (int i = 0; i < 1000; i++)
		buf_puts(&deep, "<a>");
	buf_put_u8(&deep, '\0');
	expect_refusal((const char *)deep.data, "nested too deeply");
	buf_fini(&deep);
}

/* Repeats a page with a new token each time, and returns how many were accepted. */
static unsigned count_pages_until_error(const char *entries, const char *fixed_token)
{
	struct bucket_listing out = {0};
	struct listing l = {.prefix = "", .query = &(struct bucket_query){0}, .out = &out};
	unsigned count = 0;
	char token[16];

	do
		snprintf(token, sizeof(token), "%u", count);
	while (add_page(&l, entries, fixed_token != NULL ? fixed_token : token) == DB_OK && ++count < 10000);
	bucket_listing_fini(&out);
	return count;
}

UNIT_TEST(a_malformed_or_endless_listing_is_an_error)
{
	UNIT_EQ(count_pages_until_error(OBJECT("a"), ""), 0);
	UNIT_EQ(count_pages_until_error(OBJECT("a&#0;"), NULL), 0);
	UNIT_EQ(count_pages_until_error("<Contents><Key>a</Key><Size>1</Size></Contents>", NULL), 0);
	UNIT_EQ(count_pages_until_error(OBJECT("a"), "same"), 1);
	UNIT_EQ(count_pages_until_error(OBJECT("a"), NULL), 20);
	UNIT_EQ(count_pages_until_error("", NULL), 2000);
}

UNIT_TEST(an_error_response_is_classified_and_shows_no_secret)
{
	static const struct {
		long status;
		const char *body;
		enum db_err err;
		bool denied;
		const char *text;
	} cases[] = {
	    {404, FAULT("<Code>NoSuchKey</Code>"), DB_NOTFOUND, false, "the object is missing (HTTP 404 NoSuchKey)"},
	    {404, FAULT("<Code>NoSuchBucket</Code>"), DB_REFUSED, false, "the bucket does not exist"},
	    {400, FAULT("<Code>ExpiredToken</Code>"), DB_REFUSED, true, "expired"},
	    {400, FAULT("<Code>RequestTimeout</Code>"), DB_UNAVAILABLE, false, "RequestTimeout"},
	    {404, "404 page not found", DB_UNAVAILABLE, false, "archive.endpoint is wrong (HTTP 404)"},
	    {404, FAULT("<Code>NotFound</Code>"), DB_UNAVAILABLE, false, "(HTTP 404 NotFound)"},
	    {403, FAULT("<Code>RequestTimeTooSkewed</Code>"), DB_UNAVAILABLE, false, "clock"},
	    {400, FAULT("<Code>Throttling</Code>"), DB_UNAVAILABLE, false, "Throttling"},
	    {400, FAULT("<Code>KMS.ThrottlingException</Code>"), DB_UNAVAILABLE, false, "Throttling"},
	    {403, FAULT("<Code>RequestLimitExceeded</Code>"), DB_UNAVAILABLE, false, "the request failed"},
	    {403, FAULT("<Code>InvalidObjectState</Code><StorageClass>GLACIER</StorageClass>"), DB_REFUSED, true,
	     "storage class GLACIER"},
	    {403, FAULT("<Code>InvalidObjectState</Code>"), DB_REFUSED, true, "storage class of a cold tier"},
	    {429, "", DB_UNAVAILABLE, false, "(HTTP 429)"},
	    {503, FAULT("<Code>SlowDown</Code><Message>Wait.</Message>"), DB_UNAVAILABLE, false,
	     "(HTTP 503 SlowDown: Wait.)"},
	    {403, FAULT("<Code>AccessDenied</Code><Message>x%2Fa-long-s</Message>"), DB_REFUSED, true,
	     "403 AccessDenied)"},
	    {400, FAULT("<Code>x/a-long-secret</Code>"), DB_REFUSED, false, "(HTTP 400)"},
	    {301, FAULT("<Region>eu-west-1</Region>"), DB_REFUSED, false, "region eu-west-1"},
	    {404, FAULT("<!-- <Code>x</Code> --><Code><![CDATA[NoSuchBucket]]></Code>"), DB_REFUSED, false,
	     "bucket does not"},
	    {400, "<Error><Code>ExpiredToken</Code><Message>It bre", DB_REFUSED, true, "expired"},
	    {502, "<!DOCTYPE html><html><hr>Bad Gateway</html>", DB_UNAVAILABLE, false, "(HTTP 502)"},
	    {307, "", DB_REFUSED, false, "redirects are not followed"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct buf body = {0};
		struct response r = {.secrets = {"x/a-long-secret", ""}, .body = &body};
		struct errmsg em = {0};

		buf_puts(&body, cases[i].body);
		UNIT_EQ(response_explain(&r, cases[i].status, &em), cases[i].err);
		UNIT_EQ(r.denied, cases[i].denied);
		UNIT_CONTAINS(em.text, cases[i].text);
		buf_fini(&body);
	}
}

UNIT_TEST(only_the_default_profile_of_a_credentials_file_counts)
{
	static const char good[] = "\xef\xbb\xbf[ default ] # ours\r\n# aws_access_key_id = old\r\nregion = x\r\n"
				   "AWS_ACCESS_KEY_ID=id\r\n aws_secret_access_key =  a=b/+ \r\naws_session_token = t\n"
				   "[other]\naws_access_key_id = other";
	static const char *const bad[] = {"", "aws_access_key_id=a\naws_secret_access_key=b",
					  "[default]\naws_access_key_id=a",
					  "[default]\naws_access_key_id=a\rb\naws_secret_access_key=b"};
	struct errmsg em = {0};
	struct credentials c;

	UNIT_OK(credentials_parse_file(&c, good, strlen(good), &em), &em);
	UNIT_STR_EQ(c.key_id, "id");
	UNIT_STR_EQ(c.secret, "a=b/+");
	UNIT_STR_EQ(c.token, "t");
	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		UNIT_EQ(credentials_parse_file(&c, bad[i], strlen(bad[i]), NULL), DB_INVALID);
}

UNIT_TEST(the_credentials_of_sts_may_have_cdata_and_prefixes)
{
	static const char xml[] =
	    "<s:Response xmlns:s='x'><s:Credentials><s:AccessKeyId>id</s:AccessKeyId>"
	    "<s:SecretAccessKey><![CDATA[a&b]]></s:SecretAccessKey><s:SessionToken>\n t\n</s:SessionToken>"
	    "<s:Expiration>1970-01-01T00:00:02Z</s:Expiration></s:Credentials></s:Response>";
	struct credentials c = {.key_id = "old"};

	UNIT_EQ(credentials_parse_sts(&c, xml, strlen(xml), NULL), DB_OK);
	UNIT_STR_EQ(c.key_id, "id");
	UNIT_STR_EQ(c.secret, "a&b");
	UNIT_STR_EQ(c.token, "t");
	UNIT_EQ(c.expires_us, 2 * SECOND_US);
	UNIT_EQ(credentials_parse_sts(&c, xml, strlen(xml) - 1, NULL), DB_INVALID);
	UNIT_EQ(credentials_parse_sts(&c, "<Credentials/>", strlen("<Credentials/>"), NULL), DB_INVALID);
}

UNIT_TEST(temporary_credentials_are_renewed_before_they_expire)
{
	static const char json[] =
	    "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Expiration\":\"1970-01-01T01:00:00Z\"}";
	struct errmsg em = {0};
	struct credentials c;

	UNIT_OK(credentials_parse_container(&c, json, strlen(json), &em), &em);
	UNIT_EQ(credentials_renewal_us(&c, 0), 3300 * SECOND_US);
	UNIT_EQ(credentials_renewal_us(&c, 3500 * SECOND_US), 3550 * SECOND_US);
	UNIT_EQ(credentials_renewal_us(&c, 4000 * SECOND_US), 3600 * SECOND_US);
	CU_ASSERT(credentials_set(&c, "a", "b\n", NULL));
	UNIT_EQ(credentials_renewal_us(&c, 0), UINT64_MAX);
}
