"""SQLAlchemy's dialects for Grizzly. SQLAlchemy finds them by the URL, so a program need not import them.

    create_engine("grizzly://:TOKEN@a:8080?host=b:8080")
    create_async_engine("grizzly+async://:TOKEN@a:8080?host=b:8080")
"""
