package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// findDevice returns the folder in sysfs of the block device that has dir.
func findDevice(dir string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
}

// countWritten syncs the file system of dir, and returns the bytes that all programs have written to its device so far.
// It returns 0 if that is not known.
func countWritten(dir string) uint64 {
	const writeSectors, sectorSize = 6, 512
	return readDeviceStat(dir, writeSectors) * sectorSize
}

// countFlushes is like countWritten for the flushes of the device's write cache.
func countFlushes(dir string) uint64 {
	const flushes = 15
	return readDeviceStat(dir, flushes)
}

// readDeviceStat returns one of the fields that Documentation/block/stat.rst of Linux describes.
func readDeviceStat(dir string, field int) uint64 {
	device, err := findDevice(dir)
	if err != nil {
		return 0
	}
	folder, err := os.Open(dir)
	if err != nil {
		return 0
	}
	defer folder.Close()
	if unix.Syncfs(int(folder.Fd())) != nil {
		return 0
	}
	stat, _ := os.ReadFile(filepath.Join(device, "stat"))
	fields := strings.Fields(string(stat))
	if len(fields) <= field {
		return 0
	}
	count, _ := strconv.ParseUint(fields[field], 10, 54)
	return count
}

// lacksJournal reports whether dir is on ext4 without a journal.
func lacksJournal(dir string) bool {
	device, err := findDevice(dir)
	if err != nil {
		return false
	}
	task, _ := os.ReadFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "journal_task"))
	return strings.TrimSpace(string(task)) == "<none>"
}
