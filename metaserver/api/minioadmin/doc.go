// Package minioadmin serves the calls of MinIO's admin API that init scripts make with `mc admin`: users, groups, policies,
// service accounts and server information. docs/reference/minio.md is the user's view of it.
//
// Like package iam, it translates each call into requests to a [Service], which authorizes, validates and audits them. A
// call reaches only the identities of its caller's owner, and an unknown parameter or field is refused. The signature and
// the right to manage identities are checked before a call arrives here, so no stranger can start a key derivation.
//
// A call may propose several commands. If it fails between them, repeating the call completes it.
package minioadmin
