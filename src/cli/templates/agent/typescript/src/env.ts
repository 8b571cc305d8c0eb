// The app imports this before the modules that read variables.
import { loadEnv } from "stet-library/serve";

loadEnv();
