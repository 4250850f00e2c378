// Package copy is the layer that moves objects between a cluster and another place. transfer has cp and sync, replicate
// the second site, and export the copy as ordinary files. heal repairs blocks from such copies, and estimate predicts
// the space that files would take. prefixjob follows the jobs with which the cluster copies and restores by itself.
//
// It may import the layers from bench down.
package copy
