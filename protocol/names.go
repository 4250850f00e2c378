package protocol

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// CheckBucket accepts a bucket name of 3 to 63 characters: a-z, 0-9, '-' and '.'. It
// begins and ends with a letter or digit and has no two dots in a row. Otherwise it
// returns InvalidArgument.
func CheckBucket(bucket string) error {
	if len(bucket) < MinBucketLength || len(bucket) > MaxBucketLength {
		return Errorf(InvalidArgument, "bucket name %s must be %d to %d characters long", quoteShort(bucket), MinBucketLength, MaxBucketLength)
	}
	for i := range len(bucket) {
		c := bucket[i]
		alnum := (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')
		edge := i == 0 || i == len(bucket)-1
		if !alnum && (edge || (c != '-' && c != '.')) {
			return Errorf(InvalidArgument,
				"bucket name %s must contain only lower-case letters, digits, '-' and '.', and must begin and end with a letter or digit", quoteShort(bucket))
		}
	}
	if strings.Contains(bucket, "..") {
		return Errorf(InvalidArgument, "bucket name %s must not have two dots in a row", quoteShort(bucket))
	}
	return nil
}

// CheckName accepts an object name of 1 to MaxNameLength bytes of valid UTF-8 without
// NUL. Otherwise it returns InvalidArgument. A name may have other control characters, so print it with [Quote].
func CheckName(name string) error {
	switch {
	case name == "":
		return Errorf(InvalidArgument, "an object's name must not be empty; write BUCKET/NAME")
	case len(name) > MaxNameLength:
		return Errorf(InvalidArgument, "an object's name must be at most %d bytes long, not %d", MaxNameLength, len(name))
	}
	return checkNameText("an object's name", name)
}

// CheckPrefix accepts every string that a name can begin with, including the empty one.
func CheckPrefix(prefix string) error {
	if len(prefix) > MaxNameLength {
		return Errorf(InvalidArgument, "a prefix must be at most %d bytes long, not %d", MaxNameLength, len(prefix))
	}
	return checkNameText("a name", prefix)
}

// EndOfName ends the prefix of a request to empty the trash if it is a whole name. No name has this byte, so an older
// metaserver refuses the request instead of deleting more.
const EndOfName = "\x00"

// CheckContentType accepts up to MaxContentTypeLength bytes of printable ASCII, including
// the empty string.
func CheckContentType(s string) error {
	if len(s) > MaxContentTypeLength {
		return Errorf(InvalidArgument, "a content type must be at most %d bytes long, not %d", MaxContentTypeLength, len(s))
	}
	for i := range len(s) {
		if s[i] < 0x20 || s[i] > 0x7e {
			return Errorf(InvalidArgument, "a content type must be printable ASCII; byte %d is %#02x", i, s[i])
		}
	}
	return nil
}

// CheckUserMetadata accepts one key and value of valid UTF-8 without control characters;
// the key must not be empty. The caller checks the total size.
func CheckUserMetadata(key, value string) error {
	if key == "" {
		return Errorf(InvalidArgument, "a user metadata key must not be empty")
	}
	if err := CheckPlainText("a user metadata key", key); err != nil {
		return err
	}
	return CheckPlainText("a user metadata value", value)
}

// CheckAddress accepts an address to dial, host:port. The host is a name, an IPv4
// address, or an IPv6 address in brackets. The port is decimal, from 1. Otherwise it
// returns InvalidArgument.
func CheckAddress(addr string) error {
	colon := strings.LastIndexByte(addr, ':')
	if len(addr) > MaxAddressLength || colon < 1 || !isHost(addr[:colon]) || !isPort(addr[colon+1:]) {
		return Errorf(InvalidArgument, "address %s must have the form HOST:PORT", quoteShort(addr))
	}
	return nil
}

func isHost(host string) bool {
	inner, bracketed := strings.CutPrefix(host, "[")
	if bracketed {
		host, bracketed = strings.CutSuffix(inner, "]")
		if !bracketed {
			return false
		}
	}
	for i := range len(host) {
		c := host[i]
		alnum := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		if !alnum && c != '.' && c != '-' && c != '_' && (!bracketed || c != ':') {
			return false
		}
	}
	return host != ""
}

func isPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0 && strconv.FormatUint(n, 10) == port
}

// checkNameText requires valid UTF-8 without NUL. NUL terminates names in metadata table keys, and no file name
// contains it.
func checkNameText(what, s string) error {
	if err := checkUTF8(what, s); err != nil {
		return err
	}
	if at := strings.IndexByte(s, 0); at >= 0 {
		return Errorf(InvalidArgument, "%s must not have the character NUL; found one at byte %d", what, at)
	}
	return nil
}

// CheckPlainText accepts valid UTF-8 without the control characters of ASCII. Otherwise it
// returns InvalidArgument, with a message that begins with what.
func CheckPlainText(what, s string) error {
	if err := checkUTF8(what, s); err != nil {
		return err
	}
	if at := strings.IndexFunc(s, isControl); at >= 0 {
		return Errorf(InvalidArgument, "%s must not have control characters; byte %d is %s", what, at, Quote(s[at:at+1]))
	}
	return nil
}

// HasControl reports whether s has a control character of ASCII.
func HasControl(s string) bool { return strings.ContainsFunc(s, isControl) }

func isControl(r rune) bool { return r < 0x20 || r == 0x7f }

func checkUTF8(what, s string) error {
	if !utf8.ValidString(s) {
		return Errorf(InvalidArgument, "%s must be valid UTF-8; %s is not", what, quoteShort(s))
	}
	return nil
}

// quoteShort quotes at most 40 bytes of s, with everything unprintable escaped.
func quoteShort(s string) string {
	const most = 40
	if len(s) > most {
		return Quote(s[:most]) + "..."
	}
	return Quote(s)
}
