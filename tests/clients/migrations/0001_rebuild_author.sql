-- With foreign keys on, the DROP TABLE would delete all books.
PRAGMA foreign_keys=OFF;
--> statement-breakpoint
CREATE TABLE `__new_author` (`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL, `name` text NOT NULL);
--> statement-breakpoint
INSERT INTO `__new_author`("id", "name") SELECT "id", "name" FROM `author`;
--> statement-breakpoint
DROP TABLE `author`;
--> statement-breakpoint
ALTER TABLE `__new_author` RENAME TO `author`;
--> statement-breakpoint
PRAGMA foreign_keys=ON;
--> statement-breakpoint
CREATE UNIQUE INDEX `author_name` ON `author` (`name`);
