"""The idioms in SQLAlchemy's ORM."""
from sqlalchemy import Column, ForeignKey, Integer, Text, create_engine, exc, func, select, update
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.orm import declarative_base, sessionmaker

Base = declarative_base()


def model(table, **types):
    columns = {name: Column(kind) for name, kind in types.items()}
    return type(table.title(), (Base,), {"__tablename__": table, "id": Column(Integer, primary_key=True), **columns})


Account = model("account", balance=Integer)
Event = model("event", seats=Integer)
Ticket = model("ticket", event_id=ForeignKey("event.id"), seat=Integer, mark=Integer)
Tag = model("tag", name=Integer, mark=Integer)
Job = model("job", topic=Text, mail=Text, state=Text, mark=Integer, seen=Integer)
Post = model("post", topic=Integer, account_id=ForeignKey("account.id"))
Note = model("note", topic=Integer, mark=Integer)


class Client:
    def __init__(self, url):
        engine = create_engine(url.replace("http:", "grizzly:"), pool_size=0)
        self.transaction = sessionmaker(engine).begin
        self.autocommit = engine.execution_options(isolation_level="AUTOCOMMIT")

    def add(self, task, hold):
        with self.autocommit.connect() as db:
            db.execute(update(Account).filter_by(id=task.key).values(balance=Account.balance + task.mark))

    def deposit(self, task, hold):
        with self.transaction() as session:
            session.execute(select(Account.id).filter_by(id=task.key).with_for_update())
            account = session.get(Account, task.key)
            hold()
            account.balance += task.mark

    def book(self, task, hold):
        with self.transaction() as session:
            event = session.get(Event, task.key, with_for_update=True)
            sold = session.scalar(select(func.count()).select_from(Ticket).filter_by(event_id=task.key))
            hold()
            if sold >= event.seats:
                return None
            session.add(Ticket(event_id=task.key, seat=sold, mark=task.mark))
            return sold

    def get_or_create(self, task, hold):
        with self.transaction() as session:
            find = select(Tag).filter_by(name=task.key)
            tag = session.scalar(find)
            if tag is None:
                try:
                    with session.begin_nested():
                        session.add(tag := Tag(name=task.key, mark=task.mark))
                except exc.IntegrityError:
                    tag = session.scalars(find).one()
            hold()
            return tag.id, tag.mark

    def enqueue(self, task, hold):
        with self.transaction() as session:
            job = insert(Job).values(topic=task.topic, mail=task.mail, state="new", mark=task.mark)
            session.execute(job.on_conflict_do_nothing())

    def work(self, task, hold):
        with self.transaction() as session:
            job = update(Job).filter_by(id=task.key)
            session.execute(job.values(state="done"))
            account = session.get(Account, task.key)
            hold()
            session.execute(job.values(seen=account.balance))

    def read(self, task, hold):
        with self.transaction() as session:
            if task.writes:
                session.add(Note(topic=task.key, mark=task.mark))
                session.flush()
            else:
                session.scalar(select(Account.balance).filter_by(id=task.key))
            hold()
            author = select(Account.id, Account.balance).join_from(Post, Account).where(Post.topic == task.key)
            return tuple(session.execute(author.limit(1)).one())
