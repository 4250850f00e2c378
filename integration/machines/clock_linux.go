package machines

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// Clock shifts the wall clock of a Go program, and leaves its monotonic clock alone.
//
// Linux has no namespace for the wall clock, and Go reads it without the C library, so libfaketime has no effect. Instead,
// Clock edits the machine code of time.now, as a debugger would. The instruction that loads the seconds becomes a jump to
// code that also adds the offset. That code overwrites the branch for kernels without a vDSO.
type Clock struct {
	program string
	// load and spare are the addresses of that instruction and that branch. base is the address of the file's first byte.
	load, spare, base int64
}

var (
	loadSeconds = []byte{0x48, 0x8b, 0x44, 0x24, 0x10}    // MOVQ 16(SP), AX
	addSeconds  = []byte{0x48, 0x03, 0x44, 0x24, 0x10}    // ADDQ 16(SP), AX
	loadOffset  = []byte{0x48, 0xb8}                      // MOVQ $offset, AX
	systemCall  = []byte{0xb8, 0xe4, 0, 0, 0, 0x0f, 0x05} // MOVL $SYS_clock_gettime, AX; SYSCALL
)

// FindClock finds the clock in a program. The error is errors.ErrUnsupported unless that is for amd64 and has its symbols.
func FindClock(program string) (*Clock, error) {
	f, err := elf.Open(program)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	symbols, err := f.Symbols()
	if err != nil || f.Machine != elf.EM_X86_64 || f.Type != elf.ET_EXEC {
		return nil, fmt.Errorf("a wrong clock needs a program for amd64 with symbols and fixed addresses: %w", errors.ErrUnsupported)
	}
	text := f.Section(".text")
	for _, s := range symbols {
		if s.Name != "time.now" && s.Name != "time.now.abi0" {
			continue
		}
		code := make([]byte, s.Size)
		if _, err := text.ReadAt(code, int64(s.Value-text.Addr)); err != nil {
			return nil, err
		}
		load, spare := bytes.Index(code, loadSeconds), bytes.Index(code, systemCall)
		if bytes.Count(code, loadSeconds) == 1 && bytes.Count(code, systemCall) == 2 && load < spare && len(code)-load < 128 {
			start := int64(s.Value)
			return &Clock{program: program, load: start + int64(load), spare: start + int64(spare), base: int64(text.Addr - text.Offset)}, nil
		}
	}
	return nil, fmt.Errorf("time.now in %s is not as expected; adapt machines.Clock to this version of Go", program)
}

// Shift sets the offset of a child process that runs the program, or a copy from WriteShifted.
func (c *Clock) Shift(pid int, offset time.Duration) error {
	return c.edit(fmt.Sprintf("/proc/%d/mem", pid), 0, offset)
}

// WriteShifted writes a copy of the program that has the offset from its start.
func (c *Clock) WriteShifted(path string, offset time.Duration) error {
	// Another process writes it. A file that this one has open during a fork cannot be executed for a moment.
	edited := path + ".edited"
	defer os.Remove(edited)
	return errors.Join(runCommand("cp "+c.program+" "+edited), c.edit(edited, c.base, offset), runCommand("cp -f "+edited+" "+path))
}

func (c *Clock) edit(path string, base int64, offset time.Duration) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	jump := func(from, to int64) []byte { return []byte{0xeb, byte(to - from - 2)} }
	code := slices.Concat(loadOffset, binary.LittleEndian.AppendUint64(nil, uint64(offset/time.Second)), addSeconds)
	code = append(code, jump(c.spare+int64(len(code)), c.load+int64(len(loadSeconds)))...)
	if _, err := f.WriteAt(code, c.spare-base); err != nil {
		return err
	}
	_, err = f.WriteAt(jump(c.load, c.spare), c.load-base)
	return err
}
