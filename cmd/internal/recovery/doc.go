// Package recovery is the layer for disasters. backup keeps the metadata in the cluster's own blocks, inventory compares
// the files of blockservers with it, and drill tests a restore. giveup removes what has failed, lossreport lists what is
// lost, and encryptcluster replaces every disk by an encrypted one.
//
// It may import the layers from copy down.
package recovery
