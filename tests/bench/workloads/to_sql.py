"""to_sql.py ROWS: appends a DataFrame to the table `imported` at $DATABASE_URL, and prints how many seconds it took."""
import os
import sys
import time

import pandas
import sqlalchemy

keys = range(int(sys.argv[1]))
frame = pandas.DataFrame({"id": keys, "name": ["name %d" % key for key in keys], "amount": [key / 4 for key in keys]})
engine = sqlalchemy.create_engine(os.environ["DATABASE_URL"])
began = time.monotonic()
try:
    frame.to_sql("imported", engine, if_exists="append", index=False)
except (sqlalchemy.exc.DBAPIError, pandas.errors.DatabaseError) as error:
    sys.exit("to_sql() failed: %.400s" % (error.__cause__ or error))
print(time.monotonic() - began)
