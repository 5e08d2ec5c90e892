"""Django, Alembic and Knex migrate with the role migrate, and their applications run with rights on their tables."""
import os
import subprocess

from support.harness import scenario
from support.npm import client_environment, provide_clients
from support.python_tools import run_python
from support.tokens import add


def with_role(changed, read=()):
    return {"roles": {"app": {"select": [*changed, *read], "insert": changed, "update": changed, "delete": changed}}}


def run(c, role, program, *words):
    path = os.path.join(c.ctx.source_dir, "tests", "clients", program)
    done = run_python(c, path, *words, GRIZZLY_TOKEN=add(c, role, role))
    assert done.stdout.splitlines()[-1].startswith("ok"), done.stdout


@scenario(replicas=0, settings=with_role(["auth_user*", "django_session"],
                                         ["auth_permission", "django_content_type", "django_migrations"]))
def django(c):
    run(c, "migrate", "roles/django_site.py", "migrate")
    run(c, "app", "roles/django_site.py", "run")


@scenario(replicas=0, settings=with_role(["team"], ["player"]))
def alembic(c):
    run(c, "migrate", "sqlalchemy/migrations.py", "generic")
    c.ok("CREATE TABLE team(id INTEGER PRIMARY KEY, name TEXT); CREATE TABLE fan(id INTEGER PRIMARY KEY);"
         "CREATE TABLE player(id INTEGER PRIMARY KEY, team_id INTEGER);"
         "INSERT INTO player(team_id) VALUES (1), (1), (2)")
    run(c, "app", "roles/sqlalchemy_site.py")
    assert c.query("SELECT name FROM team WHERE id = 20").value == "gold"


@scenario(replicas=0, settings=with_role(["customer"]))
def knex(c):
    provide_clients(c.ctx)
    for role, word in ("migrate", "migrate"), ("app", "run"):
        done = subprocess.run(["node", "clients/roles/knex.mjs", word], cwd=c.ctx.directory, capture_output=True,
                              env={**client_environment(c), "GRIZZLY_TOKEN": add(c, role, role)}, text=True,
                              timeout=60 * c.ctx.slow, check=False)
        assert done.returncode == 0 and done.stdout.endswith("ok\n"), done
