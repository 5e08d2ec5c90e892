"""A forum whose pages render inside their transaction, as with Django's ATOMIC_REQUESTS, while users post."""
from __future__ import annotations

from workloads.databases import Database
from workloads.rounds import WORK_S, Case
from workloads.sessions import Mode, Session

TOPICS, MEMBERS, FIRST_POSTS, BODY = 10, 100, 1000, "b" * 100
READERS, POSTERS = 12, 4
READ_MEMBER = "SELECT name FROM member WHERE id = ?"


class Forum:
    def __init__(self, db: Database) -> None:
        self.db = db
        self.posts = [FIRST_POSTS // TOPICS] * TOPICS  # those acknowledged
        db.create("member", "id INTEGER PRIMARY KEY, name TEXT")
        db.create("topic", "id INTEGER PRIMARY KEY, title TEXT, posts INT")
        db.create("topic_post", "id %s, topic INT, author INT, body TEXT" % db.GENERATED_KEY)
        db.query("CREATE INDEX post_by_topic ON topic_post(topic, id)")
        db.insert("member", ((i, "Member %d" % i) for i in range(MEMBERS)))
        db.insert("topic", ((i, "Topic %d" % i, posts) for i, posts in enumerate(self.posts)))
        db.insert("topic_post(topic, author, body)", ((i % TOPICS, i % MEMBERS, BODY) for i in range(FIRST_POSTS)))
        db.query(db.ANALYZE + " topic_post")

    def home(self, client: int) -> str:
        return "topic"

    async def transact(self, s: Session, client: int, number: int) -> None:
        """Shows a page."""
        s.add(s.mode.begin)
        s.add(READ_MEMBER, number % MEMBERS)
        s.add("SELECT title, posts FROM topic WHERE id = ?", number % TOPICS)
        s.add("SELECT author, body FROM topic_post WHERE topic = ? ORDER BY id DESC LIMIT 10", number % TOPICS)
        await s.work(WORK_S)
        await s.fetch("COMMIT")

    async def post(self, s: Session, client: int, number: int) -> None:
        topic, author = number % TOPICS, number % MEMBERS
        s.add(s.mode.begin)
        s.add(READ_MEMBER, author)
        s.add("INSERT INTO topic_post(topic, author, body) VALUES (?, ?, ?) RETURNING id", topic, author, BODY)
        s.add("UPDATE topic SET posts = posts + 1 WHERE id = ?", topic)
        await s.fetch("COMMIT")
        self.posts[topic] += 1

    def broken_conditions(self) -> list[str]:
        counts = "SELECT posts FROM topic ORDER BY id", "SELECT count(*) FROM topic_post GROUP BY topic ORDER BY topic"
        return [sql + " counts the acknowledged posts"
                for sql in counts if self.db.query(sql) != [[posts] for posts in self.posts]]


def posting(forum: Forum, mode: Mode) -> Case:
    """Measures the posts, while the other clients show pages."""
    return Case(forum, mode, POSTERS, action=forum.post, other_clients=forum.transact, other_count=READERS)
