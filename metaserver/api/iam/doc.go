// Package iam serves a part of AWS's IAM API, so that the AWS CLI, the AWS SDKs and Terraform's provider can manage
// users, groups, roles, named policies and OIDC providers. docs/reference/iam.md is the user's view of it.
//
// It only translates. Each action becomes calls of a [Service], which is the one behind the command and the console.
// So rights, validation, limits and the audit log are the same, and this package decides nothing about access. The
// signature is checked before a request arrives here.
//
// The table in actions.go lists every action with its parameters.
//
// Invariants by name:
//
// One owner. A request reaches only the identities of its caller's owner, also if the caller is an operator.
//
// One command. An action proposes at most one change, so it happens whole or not at all.
//
// Nothing is ignored. A parameter that the table lacks is refused, because it may be a restriction, as a permissions
// boundary is.
//
// The rest is kept. An action edits the present row, so what IAM cannot show, such as grants, stays as it is.
package iam
