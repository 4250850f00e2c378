package bucketsetting

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/retention"
)

// The error of a parser says what the value must be. The caller puts the name of the flag or field before it.

// parseCopies reads a replication factor, or default, which is 0.
func parseCopies(text string) (int, error) {
	if strings.EqualFold(text, "default") {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > protocol.MaxRedundancy {
		return 0, fmt.Errorf("a number from 1 to %d, or default, not %s", protocol.MaxRedundancy, protocol.Quote(text))
	}
	return n, nil
}

// CopiesText returns the text that parseCopies reads as n.
func CopiesText(n int) string {
	if n == 0 {
		return "default"
	}
	return strconv.Itoa(n)
}

// parseTrash reads off or a duration, which it rounds up to milliseconds as the cluster does.
func parseTrash(text string) (time.Duration, error) { return parseKeep(text, protocol.MaxTrashKeepMs) }

func parseKeep(input string, mostMs int64) (time.Duration, error) {
	if strings.EqualFold(input, "off") {
		return 0, nil
	}
	d, err := text.ParseWithin(input, time.Duration(mostMs)*time.Millisecond)
	switch {
	case err != nil:
		return 0, fmt.Errorf("a time or off: %w", err)
	case d <= 0 || d.Milliseconds() > mostMs:
		return 0, fmt.Errorf("more than 0 and at most %s, not %s; write off to keep nothing",
			text.Duration(time.Duration(mostMs)*time.Millisecond), protocol.Quote(input))
	}
	return (d + time.Millisecond - 1).Truncate(time.Millisecond), nil
}

// KeepText returns the text that parseTrash reads as d.
func KeepText(d time.Duration) string {
	if d == 0 {
		return "off"
	}
	return text.Duration(d)
}

// parseFeed parses how long a change feed keeps its events; "off" yields 0. KeepText is its inverse.
func parseFeed(text string) (time.Duration, error) { return parseKeep(text, protocol.MaxFeedKeepMs) }

// parseCode reads an erasure code, or off, which is 0.
func parseCode(text string) (client.Code, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	code, err := protocol.ParseCode(text)
	if err != nil {
		return 0, fmt.Errorf("%d to %d data blocks and 1 to %d parity blocks, as in 6+3, or off; not %s",
			protocol.MinDataBlocks, protocol.MaxDataBlocks, protocol.MaxParityBlocks, protocol.Quote(text))
	}
	return code, nil
}

// CodeText returns the text that parseCode reads as code.
func CodeText(code client.Code) string {
	if code == 0 {
		return "off"
	}
	return code.String()
}

// parseCodeFlag is parseCode for a flag, which may also be auto.
func parseCodeFlag(text string, change *client.BucketChange) error {
	if change.AutoCode = strings.EqualFold(text, "auto"); change.AutoCode {
		return nil
	}
	code, err := parseCode(text)
	change.Code = &code
	return err
}

// parseCodeInFile parses an erasure code in a setup file. It refuses "auto", which depends on the number of nodes,
// because a server applies its file before the other machines have joined.
func parseCodeInFile(text string) (client.Code, error) {
	if strings.EqualFold(text, "auto") {
		return 0, errors.New("an erasure code such as 6+3, because what auto chooses depends on the nodes that have joined so far")
	}
	return parseCode(text)
}

// parseVersioning reads off, enabled or suspended.
func parseVersioning(text string) (client.Versioning, error) {
	for v := client.VersioningOff; v <= client.VersioningSuspended; v++ {
		if strings.EqualFold(text, v.String()) {
			return v, nil
		}
	}
	return 0, fmt.Errorf("enabled or suspended, not %s", protocol.Quote(text))
}

// ParseRetention reads a default retention: none, or a mode with whole days or calendar years.
func ParseRetention(input string) (d client.DefaultRetention, err error) {
	mode, period, hasPeriod := strings.Cut(strings.ToLower(input), ":")
	if years, err := strconv.Atoi(strings.TrimSuffix(period, "y")); err == nil && strings.HasSuffix(period, "y") {
		d.Years = years
	} else if days, ok := text.ParseDays(period); ok {
		d.Days = int(min(days, math.MaxInt32))
	}
	if d.Mode.UnmarshalText([]byte(mode)) != nil || d.Check() != nil || hasPeriod != (d.Days+d.Years > 0) {
		return d, fmt.Errorf("a mode with days or years, as in compliance:30d or governance:1y, of at most %d years, or none; not %s",
			retention.MaxYears, protocol.Quote(input))
	}
	return d, nil
}

// ParseOwner parses the name of an owner. Its error describes valid names.
func ParseOwner(text string) (string, error) {
	if text == "" || protocol.CheckOwner(text) != nil {
		return "", fmt.Errorf("a name of 1 to %d bytes, such as %s, not %s", protocol.MaxOwnerLength, protocol.DefaultOwner, protocol.Quote(text))
	}
	return text, nil
}

func parseVersioningFlag(input string, change *client.BucketChange) (err error) {
	if change.Versioning, err = parseVersioning(input); err == nil && change.Versioning == client.VersioningOff {
		err = errors.New("enabled or suspended; versioning cannot be turned off again")
	}
	return err
}

func parseLockFlag(input string, change *client.BucketChange) error {
	if input != "true" {
		return errors.New("a switch without a value; object lock cannot be turned off")
	}
	setLock(change, true)
	return nil
}

func setLock(change *client.BucketChange, on bool) {
	if change.ObjectLock = on; on {
		change.Versioning = cmp.Or(change.Versioning, client.VersioningEnabled)
	}
}

func parseOnOff(word string) (bool, error) {
	on, err := ParseSwitch(word)
	if err != nil {
		return false, fmt.Errorf("on or off, not %s", protocol.Quote(word))
	}
	return on, nil
}

func onOffText(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// ParseSwitch reads true or false, as YAML files write them.
func ParseSwitch(word string) (bool, error) {
	switch strings.ToLower(word) {
	case "true", "yes", "on":
		return true, nil
	case "false", "no", "off":
		return false, nil
	}
	return false, fmt.Errorf("true or false, not %s", protocol.Quote(word))
}
