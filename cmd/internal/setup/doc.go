// Package setup is the layer of settings. bucketsetting and identitysetting each have the one table that flags, setup
// files and the console share. apply makes a cluster what a setup file says, and rollout waits until a change of the
// whole cluster has reached every server.
//
// It may import the layers report and app.
package setup
