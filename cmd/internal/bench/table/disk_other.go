//go:build !linux

package main

func countWritten(string) uint64 { return 0 }

func countFlushes(string) uint64 { return 0 }

func lacksJournal(string) bool { return false }
