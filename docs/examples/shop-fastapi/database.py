import os

from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

engine = create_engine(os.environ["DATABASE_URL"])
Session = sessionmaker(engine)


class Table(DeclarativeBase):
    pass


class Subscriber(Table):
    __tablename__ = "subscribers"
    id: Mapped[str] = mapped_column(primary_key=True)
    email: Mapped[str]
    # The reason why the welcome mail has failed for good.
    failure: Mapped[str | None]


class Purchase(Table):
    __tablename__ = "purchases"
    id: Mapped[str] = mapped_column(primary_key=True)
    product: Mapped[str]
    cents: Mapped[int]


# This line stands in for your migrations.
Table.metadata.create_all(engine)
