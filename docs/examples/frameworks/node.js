import { serve } from "@restatedev/restate-sdk";
import { support } from "./agent.js";

serve({ services: [support] });
