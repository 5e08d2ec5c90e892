"""Decodes typed rows as docs/internals/typed-rows.md describes them."""
import struct

TYPE = "application/vnd.grizzly.rows+v1"


class Decoder:
    """The results of an answer, and its end: ("E", lsn) or ("X", code, message, statement)."""

    def __init__(self, body):
        self.body, self.at = body, 8
        assert body[:8] == b"GzRows\0\1", body[:40]
        self.results = []
        while True:
            mark = self.take(1)
            if mark == b"C":
                count = self.number()
                names = [self.text() for _ in range(count)]
                self.results.append({"columns": names, "types": [self.text() for _ in range(count)], "rows": []})
            elif mark == b"R":
                last = self.results[-1]
                last["rows"].append([self.value() for _ in last["columns"]])
            elif mark == b"c":
                assert self.number() == len(self.results[-1]["rows"])
            elif mark == b"E":
                assert self.number() == len(self.results)
                self.end = ("E", self.number())
                break
            else:
                assert mark == b"X", (mark, self.at)
                self.end = ("X", self.text(), self.text(), self.number() - 1)
                break
        assert self.at == len(body), "something follows the end"

    def take(self, n):
        assert self.at + n <= len(self.body), "cut short"
        self.at += n
        return self.body[self.at - n:self.at]

    def number(self):
        v = shift = 0
        while True:
            byte = self.take(1)[0]
            v |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return v

    def text(self):
        return self.take(self.number()).decode()

    def value(self):
        tag = self.take(1)[0]
        if tag >= 128:
            return tag - 128
        if tag >= 64:
            return self.take(tag - 64).decode()
        if tag == 0:
            return None
        if tag == 1:
            return struct.unpack("<d", self.take(8))[0]
        if tag == 2:
            n = self.number()
            return n >> 1 if n % 2 == 0 else -(n >> 1) - 1
        assert tag in (3, 4), tag
        data = self.take(self.number())
        return data.decode() if tag == 3 else data
