"""Turns the driver's exceptions into Django's, and keeps two of them recognisable."""
from __future__ import annotations

from types import TracebackType

from django.db import utils

import grizzlydb


class TransactionLost(utils.OperationalError, grizzlydb.TransactionLost):
    """Nothing was committed. Run the outermost atomic block again."""


class OutcomeUnknown(utils.OperationalError, grizzlydb.OutcomeUnknown):
    """The write or the commit may have taken effect."""


class DatabaseErrorWrapper(utils.DatabaseErrorWrapper):
    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 traceback: TracebackType | None) -> None:
        # Django nests these wrappers, and our two exceptions are still the driver's.
        if error is None or isinstance(error, utils.Error):
            return
        if isinstance(error, (grizzlydb.TransactionLost, grizzlydb.OutcomeUnknown)):
            self.wrapper.errors_occurred = True
            wrapped = (TransactionLost if isinstance(error, grizzlydb.TransactionLost) else OutcomeUnknown)(*error.args)
            vars(wrapped).update(vars(error))
            raise wrapped.with_traceback(traceback) from error
        super().__exit__(kind, error, traceback)
