// Package localfs stores a folder as objects and restores it, so that `diff -r` finds no
// difference between the two folders.
//
// An object for a regular file contains the file's bytes. An object for a symbolic link
// contains the link's target. A folder gets an object only if it is empty or its mode is
// not 0755. That object has no content, and its name ends in "/". User metadata stores
// the other properties:
//
//	ashlar-type   absent for a file, "symlink" or "directory"
//	ashlar-mode   permission bits in octal, as in "0755"
//	ashlar-mtime  time of modification, RFC 3339 in UTC with nanoseconds (files)
//	ashlar-sparse "true" for a file with holes
//
// Without ashlar-mtime, the time is read from "mtime", where rclone keeps it.
//
// Set-user-id bits, owners, extended attributes, hard links and times of folders are not
// kept. Devices, pipes and sockets are reported and skipped.
//
// Invariants. Nothing is written or deleted outside the target folder: every path goes through
// os.Root, names that are not local paths are refused, and links are created after all
// files. A file gets its name only when it is complete: it is written to a temporary file
// beside it, which is then renamed. Folders that forbid writing are made writable while
// they are filled, and get their own mode afterwards.
package localfs
