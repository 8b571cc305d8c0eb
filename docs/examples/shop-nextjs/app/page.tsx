import { eq } from "drizzle-orm";
import { database, subscribers } from "@/lib/database";
import { products } from "@/lib/products";
import { buy, startImport, subscribe } from "./actions";

export default async function Home({ searchParams }: PageProps<"/">) {
  const id = String((await searchParams).subscribed);
  const [subscriber] = await database.select().from(subscribers).where(eq(subscribers.id, id));
  const coupon = subscriber?.failure ? "We could not mail you." : "Your coupon is on its way.";
  return (
    <>
      <h1>Loose leaf, by the 100 g</h1>
      <section>
        {products.map(({ name, notes, cents, color }) => (
          <form key={name} className="card" action={buy}>
            <div className="cup" style={{ background: color }} />
            <h2>{name}</h2>
            <p>
              {notes} · €{(cents / 100).toFixed(2)}
            </p>
            <button type="submit" name="product" value={name}>
              Buy {name}
            </button>
          </form>
        ))}
      </section>
      <section>
        <form className="card" action={subscribe}>
          <h2>Newsletter</h2>
          <p>{subscriber ? `Thank you. ${coupon}` : "Subscribe, and get a coupon."}</p>
          <input
            type="email"
            name="email"
            aria-label="Email"
            placeholder="you@example.com"
            required
          />
          <button type="submit">Subscribe</button>
        </form>
        <form className="card" action={startImport}>
          <h2>Import products</h2>
          <p>Choose a CSV file with name and cents.</p>
          <input type="file" name="file" aria-label="CSV file" accept=".csv" required />
          <button type="submit">Import</button>
        </form>
      </section>
    </>
  );
}
