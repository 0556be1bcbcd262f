export const DATABASES = ['postgres', 'mysql', 'mariadb'] as const;
export type DatabaseName = (typeof DATABASES)[number];

export const PRODUCTS: Readonly<Record<DatabaseName, string>> = {
  postgres: 'Postgres',
  mysql: 'MySQL',
  mariadb: 'MariaDB',
};

export const ID_TYPES = ['serial', 'uuid'] as const;
export type IdType = (typeof ID_TYPES)[number];
