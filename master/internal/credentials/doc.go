// Package credentials is a master's side of tokens and of the built-in certificate authority. Their
// formats, and the renewal by nodes, are in internal/auth/ca.
//
//   - service.go: what it needs of its master.
//   - authority.go: when the authority may be rotated and retired; revoking a certificate.
//   - issue.go: who is issued a certificate, and who may renew one.
//   - grace.go: which expired certificates are renewed after the masters were off.
//   - requests.go: whose certificate a request has; a revoked token ends its streams.
//   - tokens.go: when bearer and join tokens are valid.
//   - sessions.go: console sessions; what single sign-on grants.
//   - pool_tokens.go: the tokens of a pool's machines.
//   - upkeep.go: the order of the leader's periodic work.
//   - slaves.go: which certificate a slave has; when its holder has departed.
//   - gone.go: when the certificate of a gone slave ends, and when masters refuse it.
//   - revocations.go: who gets room in the list of revocations, and when an entry leaves it.
//   - masters.go: the addresses that nodes learn from the CA; when a removed master is revoked.
//   - own_address.go: a master's certificate is recorded with its present address.
//   - expiry.go: when expired tokens and holders are deleted.
//   - unlisted.go: what happens to certificates that a restored registry does not know.
//   - problems.go: when a certificate is a problem.
//   - watched_holders.go: which holders the problems look at.
//   - unregistered_slaves.go: when a node that has joined and never registered is a problem.
//   - refused_joins.go: when a spent join token is a problem.
package credentials
