package durable

import (
	"io"
	"io/fs"
)

// FS has the file operations that a block store needs, and says when their effects are
// durable. Names are slash-separated paths relative to the root, without ".", ".." or an
// empty element. No operation follows a symbolic link. All methods are safe for concurrent
// use.
//
// Errors wrap those of the system. errors.Is(err, fs.ErrNotExist) is true if and only if
// the name does not exist (ENOENT), and IsFull reports a full disk. After any other error,
// nothing is known about the name.
type FS interface {
	// Create makes a new file with mode 0600, for reading and writing. If the name exists,
	// the error is fs.ErrExist. Neither the name nor the content is durable yet.
	Create(name string) (File, error)
	// Open opens a regular file for reading; anything else is an error.
	Open(name string) (File, error)
	// OpenUpdate opens a regular file for reading and writing in place.
	OpenUpdate(name string) (File, error)
	// ReadPastCache returns the content of a regular file of at most limit bytes as the
	// disk has it. It does not use the page cache, if the system allows that.
	// It reads into buf if that is large enough.
	ReadPastCache(name string, limit int64, buf []byte) ([]byte, error)
	// Mkdir makes a directory with mode 0700. If the name exists, the error is fs.ErrExist.
	Mkdir(name string) error
	// Rename gives a file a new name, and replaces a file that has that name. It is durable
	// after SyncDir of both directories. If only the new one was synced, the old name may
	// exist again after a crash.
	Rename(oldName, newName string) error
	// Remove deletes a file or an empty directory. It is durable after SyncDir.
	Remove(name string) error
	// ReadDir lists a directory in ascending order of names.
	ReadDir(name string) ([]Entry, error)
	// Stat describes the directory entry itself, without following a symbolic link.
	Stat(name string) (Entry, error)
	// SyncDir makes all changes of names in the directory durable. After an error, nothing
	// is known about them, and the success of a second try would prove nothing.
	SyncDir(name string) error
	// SyncAll makes everything below the root durable.
	SyncAll() error
	// SyncAllTells reports whether SyncAll is reliable for files that had no fsync of their own: it returns an error if
	// any of their bytes or directory entries was lost in writeback since the last SyncAll, or since the root was
	// opened.
	SyncAllTells() bool
	// Space returns the size of the file system and its free space.
	Space() (Space, error)
	// Lock locks the file system for one owner until the returned Closer is closed. A
	// second owner gets an error. If there is no file with this name, it is created.
	Lock(name string) (io.Closer, error)
	// Close closes the root. Open files can still be used.
	Close() error
}

// File is an open regular file. ReadAt and WriteAt are safe for concurrent use.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Size returns the length in bytes.
	Size() (int64, error)
	// Allocate makes the file at least size bytes long and preallocates the space for them on the disk. Without that,
	// the system may find out that the disk is full after WriteAt, during writeback, and lose the bytes without an
	// error. The error is errors.ErrUnsupported if the file system cannot do it.
	Allocate(size int64) error
	// BeginWriting starts asynchronous writeback of the written bytes. It makes nothing durable, but a later SyncAll
	// has less left to do.
	BeginWriting()
	// Sync makes content and length durable. An error is final: the system may have dropped
	// the bytes, and a second Sync would not report that.
	Sync() error
	// Datasync is Sync without metadata that no reader needs, such as times.
	Datasync() error
	// ForgetCache lets the system evict the synced bytes from this offset on from the page cache.
	ForgetCache(from int64)
	// Close closes the file. It makes nothing durable.
	Close() error
}

// Entry is a directory entry.
type Entry struct {
	Name string
	// Size is the length in bytes; ReadDir leaves it 0.
	Size int64
	// Type is the file type, without permissions: 0 for a regular file.
	Type fs.FileMode
	// Inode is the number of the inode, if ReadDir learns it without reading the inode; otherwise 0.
	Inode uint64
}

// Space describes the size and the free space of a file system.
type Space struct {
	// Total and Free are in bytes.
	Total, Free uint64
	// Inodes is how many files and folders the file system can have, and FreeInodes how
	// many more it can take. Both are 0 if there is no such limit, or if the system does
	// not report it.
	Inodes, FreeInodes uint64
	// ReadOnly says that the file system takes no writes, for example after an error of its
	// driver.
	ReadOnly bool
	// FileSystem is the same for all folders that share their free space, as those of one ZFS pool do.
	// It is 0 if that is not known.
	FileSystem uint64
}
