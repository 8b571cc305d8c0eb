import { signal } from "@preact/signals";
import {
  listIdentityProviders,
  signInWithProvider,
  signInWithToken,
  takeSignInError,
} from "../api/access.ts";
import { ActionError } from "../parts/action-error.tsx";
import { Form } from "../parts/form.tsx";
import { useResource } from "./resource.ts";

/** The error of the last sign-in attempt, including one that redirected to an identity provider. */
const problem = signal<unknown>(takeSignInError());

/** The sign-in page. The browser remembers the user afterwards. */
export function SignIn() {
  const providers = useResource("providers", listIdentityProviders).state.value.value ?? [];
  return (
    <div class="sheet detail sign-in">
      <h1>Sign in to Stet</h1>
      {providers.length > 0 && <Providers providers={providers} />}
      <Form class="form" action="Sign in" send={(text) => signInWithToken(text("token"))}>
        <p class="soft">
          {providers.length > 0 ? "Or use a token." : "This console needs a token."} An
          administrator creates one with <code>stet access create</code>.
        </p>
        <label>
          Token <input name="token" type="password" autocomplete="current-password" required />
        </label>
      </Form>
    </div>
  );
}

function Providers({
  providers,
}: {
  readonly providers: Awaited<ReturnType<typeof listIdentityProviders>>;
}) {
  return (
    <div class="form">
      <div class="buttons">
        {providers.map(({ name, title }) => (
          <button
            key={name}
            type="button"
            class="main"
            onClick={() => {
              signInWithProvider(name).catch((error: unknown) => {
                problem.value = error;
              });
            }}
          >
            Sign in with {title}
          </button>
        ))}
        <ActionError why={problem.value} />
      </div>
    </div>
  );
}
