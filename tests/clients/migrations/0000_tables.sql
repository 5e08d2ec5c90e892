CREATE TABLE `author` (`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL, `name` text);
--> statement-breakpoint
CREATE TABLE `book` (`title` text NOT NULL, `author_id` integer REFERENCES `author`(`id`) ON DELETE cascade);
--> statement-breakpoint
INSERT INTO `author` VALUES (1, 'Ursa');
--> statement-breakpoint
INSERT INTO `book` VALUES ('Honey', 1);
