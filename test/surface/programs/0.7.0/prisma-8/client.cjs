// The members of a Prisma 8 client that Strandline uses, on a pg pool.
const on = (connection) => ({
  raw: {
    sql(parts, ...values) {
      const text = parts.reduce((before, part, n) => `${before}$${n}${part}`);
      return { affectedCount: () => ({ build: () => ({ text, values }) }) };
    },
  },
  query: async (plan) => (await connection.query(plan)).rows,
  toSql: (plan) => plan.text,
});

exports.createClient = (pool) => ({
  ...on(pool),
  connect: async () => undefined,
  async transaction(work) {
    const connection = await pool.connect();
    try {
      await connection.query('begin');
      const result = await work(on(connection));
      await connection.query('commit');
      return result;
    } catch (error) {
      await connection.query('rollback');
      throw error;
    } finally {
      connection.release();
    }
  },
});
