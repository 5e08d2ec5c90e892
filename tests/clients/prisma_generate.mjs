// Generates Prisma's client for the given models, and returns its class.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";

export async function generateClient(models) {
  writeFileSync("schema.prisma", `
    generator client {
      provider = "prisma-client-js"
      output   = "./prisma_client"
    }
    datasource db {
      provider = "sqlite"
    }
    ${models}`);
  // These variables keep Prisma off the network. `generate` does not use the schema engine, but would download it.
  const env = { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: "/bin/true", CHECKPOINT_DISABLE: "1", HOME: process.cwd() };
  execFileSync("../node_modules/.bin/prisma", ["generate", "--no-hints"], { env });
  return (await import("./prisma_client/index.js")).PrismaClient;
}
