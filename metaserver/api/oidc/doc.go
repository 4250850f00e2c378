// Package oidc talks to OpenID Connect providers for the leader. It verifies their tokens (JWTs), redeems the codes of
// sign-ins to the console, and renews those sign-ins. It decides no rights.
//
// Invariants:
//
//   - A token is valid only with an asymmetric signature by one of the provider's keys, the exact issuer, a listed
//     audience, a subject and an expiry. Its dates may be off by [Leeway].
//   - No URL is taken from a token. The leader contacts the hosts in the provider's configuration, and those in its
//     discovery document. Only the former may have private addresses, because an operator chose them. Redirects are not
//     followed. Behind HTTPS_PROXY, addresses are checked only if the leader can resolve the host names.
//   - Stale cached signing keys are used only during an outage of the provider. If the provider responds without a key,
//     that key counts as withdrawn.
//   - A mail address that the provider marks as unverified gives no name and no right.
//   - Tokens with unknown keys cause one fetch a minute at most, so attackers cannot make the leader flood a provider.
//   - Nothing is fetched before it is needed, so a provider that is down delays no start.
package oidc
