// Package access has the commands for authentication and authorization. They cover access keys, identities,
// policies, logins, certificates and the audit log.
package access
