// Package bucket has the commands that manage whole buckets. They cover settings, snapshots, lifecycle rules,
// imports, replication, events and websites.
package bucket
