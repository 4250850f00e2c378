package durable

import (
	"encoding/binary"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// The offsets of the fields in struct linux_dirent64 (getdents(2)), after the number of the inode.
const (
	direntLength = 16
	direntType   = 18
	direntName   = 19
)

// readEntries lists the open directory with this name. Package os does not reveal the numbers of the inodes.
func (r *real) readEntries(dir *os.File, name string) (entries []Entry, err error) {
	var buf [8 << 10]byte
	for {
		n := 0
		err := runSyscall(dir, "getdents", func(fd int) (err error) {
			n, err = unix.Getdents(fd, buf[:])
			return err
		})
		if err != nil || n == 0 {
			return entries, err
		}
		for rest := buf[:n]; len(rest) > 0; {
			record := rest[:binary.NativeEndian.Uint16(rest[direntLength:])]
			rest = rest[len(record):]
			e := Entry{Name: unix.ByteSliceToString(record[direntName:]), Inode: binary.NativeEndian.Uint64(record)}
			switch kind := record[direntType]; {
			case e.Name == "." || e.Name == "..":
				continue
			case kind == unix.DT_DIR:
				e.Type = os.ModeDir
			case kind != unix.DT_REG: // Some file systems do not tell the type.
				info, err := r.root.Lstat(path.Join(name, e.Name))
				if IsAbsent(err) {
					continue
				}
				if err != nil {
					return nil, err
				}
				e.Type = info.Mode().Type()
			}
			entries = append(entries, e)
		}
	}
}
