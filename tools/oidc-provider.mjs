// Runs oidc-provider on loopback for internal/tests/sso. It keeps the package's defaults, under which an
// ID token has only the subject, and adds a client and the accounts. Any password is accepted.
//
// Usage: node oidc-provider.mjs ISSUER PORT REDIRECT_URI...
import { argv } from "node:process";
import Provider from "oidc-provider";

const [issuer, port, ...redirects] = argv.slice(2);

/** @type {import("oidc-provider").FindAccount} */
const findAccount = (_, login) => ({
  accountId: login,
  claims: () => ({ sub: login, email: login, email_verified: true, groups: ["team-a", "admin"] }),
});

new Provider(issuer, {
  clients: [{ client_id: "meros", token_endpoint_auth_method: "none", redirect_uris: redirects }],
  claims: { email: ["email", "email_verified"], groups: ["groups"] },
  findAccount,
}).listen(Number(port), "127.0.0.1");
