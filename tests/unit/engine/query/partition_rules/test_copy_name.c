/* test_copy_name.c - which names make a table the copy of another. */
#include "engine/query/partition_rules/copy_name.h"
#include "tests/unit/unit.h"

enum when { NEVER, IN_MIGRATION, ALWAYS };

static enum when typical(const char *copy, const char *table)
{
	const bool in_migration = copy_name_is_typical(copy, table, true);

	if (!copy_name_is_typical(copy, table, false))
		return in_migration ? IN_MIGRATION : NEVER;
	UNIT_EQ(in_migration, true);
	return ALWAYS;
}

UNIT_TEST(the_name_of_each_orm_is_typical)
{
	UNIT_EQ(typical("_alembic_tmp_orders", "orders"), ALWAYS);
	UNIT_EQ(typical("_knex_temp_alter123", "orders"), ALWAYS);
	UNIT_EQ(typical("new__shop_order", "shop_order"), ALWAYS);  /* Django */
	UNIT_EQ(typical("__new_orders", "orders"), ALWAYS);         /* drizzle-kit */
	UNIT_EQ(typical("new_Order", "Order"), ALWAYS);             /* Prisma */
	UNIT_EQ(typical("Orders_backup", "Orders"), IN_MIGRATION);  /* Sequelize */
	UNIT_EQ(typical("temporary_order", "order"), IN_MIGRATION); /* TypeORM */
}

UNIT_TEST(a_marker_is_a_word_or_is_joined_to_the_name)
{
	UNIT_EQ(typical("OrderItemsNEW", "orderitems"), ALWAYS);
	UNIT_EQ(typical("OrderItemsTmp", "order_items"), IN_MIGRATION);
	UNIT_EQ(typical("tmp", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("orders_next", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("orders_rebuilt", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("renew_orders", "orders"), NEVER);
	UNIT_EQ(typical("orders_template", "orders"), NEVER);
	UNIT_EQ(typical("_orders_archive", "orders"), NEVER);
}

UNIT_TEST(a_marker_in_the_tables_own_name_does_not_count)
{
	UNIT_EQ(typical("new_orders_archive", "new_orders"), NEVER);
	UNIT_EQ(typical("new_new_orders", "new_orders"), ALWAYS);
	UNIT_EQ(typical("new_news", "news"), ALWAYS);
}

UNIT_TEST(a_version_has_one_digit)
{
	UNIT_EQ(typical("orders2", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("orders_2", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("orders_V2", "orders"), IN_MIGRATION);
	UNIT_EQ(typical("orders_2024", "orders"), NEVER);
	UNIT_EQ(typical("shard12", "shard1"), NEVER);
	UNIT_EQ(typical("2", ""), NEVER);
}
