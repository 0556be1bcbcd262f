import json
import sys
import uuid

from sqlalchemy import URL, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    paid: Mapped[bool]


kind, host, port, name, user, password = sys.argv[1:]
driver = {"postgres": "postgresql+psycopg", "mysql": "mysql+mysqldb", "mariadb": "mariadb+pymysql"}[kind]
engine = create_engine(URL.create(driver, user, password, host, int(port), name))
order_id = 42

for line in sys.stdin.buffer:
    payload, headers = map(json.loads, line.split(b"\t"))
    # SNIPPET
    print("committed", flush=True)
