package ssec

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

var clientKey = (*[KeySize]byte)([]byte("0123456789abcdef0123456789abcdef"))

func content(size int, seed byte) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = seed + byte(i) + byte(i>>8)*3 + byte(i>>16)*7
	}
	return b
}

func encrypt(t testing.TB, k *Keys, plain []byte, number int) (Mark, []byte) {
	t.Helper()
	e := k.Encrypt(iotest.DataErrReader(bytes.NewReader(plain)), uint16(number))
	stored, err := io.ReadAll(e)
	if err != nil {
		t.Fatal(err)
	}
	return e.Mark(), stored
}

// object is one of a multipart upload.
type object struct {
	keys         *Keys
	mark         Mark
	marks        []Mark
	parts        [][]byte
	plain, index []byte
}

func upload(t testing.TB, sizes ...int) (o object) {
	t.Helper()
	o.keys = NewKeys(clientKey)
	for i, size := range sizes {
		plain := content(size, byte(i))
		m, stored := encrypt(t, o.keys, plain, 2*i+1)
		o.marks, o.parts, o.plain = append(o.marks, m), append(o.parts, stored), append(o.plain, plain...)
	}
	var err error
	if o.mark, o.index, err = o.keys.Signer().Join(o.keys.MarkUpload(), o.marks); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o object) stored() []byte { return append(slices.Concat(o.parts...), o.index...) }

// pieces writes its bytes in pieces that do not fit the chunks.
type pieces []byte

func (p pieces) WriteTo(w io.Writer) (int64, error) {
	for piece := range slices.Chunk(p, 100_003) {
		if _, err := w.Write(piece); err != nil {
			return 0, err
		}
	}
	return int64(len(p)), nil
}

// read does what a gateway does, in both ways. A negative length means all.
func read(t testing.TB, text string, stored []byte, offset, length int64) ([]byte, error) {
	t.Helper()
	m, err := ParseMark(text)
	if err != nil {
		return nil, err
	}
	k, err := Open(clientKey, m)
	if err != nil {
		return nil, err
	}
	parts, err := m.Parts(stored[max(0, int64(len(stored))-m.IndexLength()):], int64(len(stored)))
	if length < 0 {
		length = m.Part.Size
	}
	if err != nil || length == 0 {
		return nil, err
	}
	d, before := k.Decrypt(parts, offset, length), slices.Clone(stored)
	needed := stored[d.Offset : d.Offset+d.Length]
	var written bytes.Buffer
	copyErr := d.Copy(&written, pieces(needed))
	got, err := io.ReadAll(k.Decrypt(parts, offset, length).Reader(bytes.NewReader(needed)))
	if err != copyErr || !bytes.Equal(got, written.Bytes()) || !bytes.Equal(stored, before) {
		t.Fatalf("Reader gives %d bytes and %v, Copy %d and %v; or the stored bytes have changed", len(got), err, written.Len(), copyErr)
	}
	return got, err
}

func TestSizes(t *testing.T) {
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 2 * chunkSize, 3*chunkSize + 7} {
		plain := content(size, 0)
		m, stored := encrypt(t, NewKeys(clientKey), plain, 0)
		if got, err := read(t, m.String(), stored, 0, -1); err != nil || !bytes.Equal(got, plain) || m.Kind != Whole {
			t.Errorf("%d bytes come back as %d: %v", size, len(got), err)
		}
	}
}

func TestRanges(t *testing.T) {
	o := upload(t, chunkSize+5, 0, 2*chunkSize, 3, 0)
	var borders []int64
	for _, at := range []int64{1, chunkSize, chunkSize + 5, 2*chunkSize + 5, 3*chunkSize + 5, 3*chunkSize + 7} {
		borders = append(borders, at-1, at, at+1)
	}
	for i, from := range borders {
		for _, to := range borders[i+1:] {
			if got, err := read(t, o.mark.String(), o.stored(), from, to-from); err != nil || !bytes.Equal(got, o.plain[from:to]) {
				t.Fatalf("bytes %d to %d come back as %d: %v", from, to, len(got), err)
			}
		}
	}
}

func TestEverySendingHasItsOwnKey(t *testing.T) {
	k, plain := NewKeys(clientKey), make([]byte, 2*chunkSize)
	_, first := encrypt(t, k, plain, 1)
	_, again := encrypt(t, k, plain, 1)
	if bytes.Equal(first[:32], again[:32]) || bytes.Equal(first[:32], first[chunkSize+tagSize:][:32]) {
		t.Error("a key stream is used twice")
	}
	if NewKeys(clientKey).check() == k.check() {
		t.Error("the marks show that two objects have the same key")
	}
}

func TestSourceErrorsAreNoEnd(t *testing.T) {
	for _, size := range []int{0, 5, chunkSize, chunkSize + 1} {
		source := iotest.DataErrReader(io.MultiReader(bytes.NewReader(content(size, 0)), iotest.ErrReader(io.ErrUnexpectedEOF)))
		if _, err := io.ReadAll(NewKeys(clientKey).Encrypt(source, 0)); err != io.ErrUnexpectedEOF {
			t.Errorf("after %d bytes: %v", size, err)
		}
	}
}

func TestChangesAreNoticed(t *testing.T) {
	const size, chunk = 2 * chunkSize, chunkSize + tagSize
	o, other := upload(t, size, size), upload(t, size, size)
	_, sentBefore := encrypt(t, o.keys, content(size, 9), 1)
	a, b := o.parts[0], o.parts[1]
	shorter := o.mark
	shorter.Part.Number, shorter.Part.Size = 1, size
	// Not even the signer can put parts in another order, or cut one.
	reordered, reorderedIndex, _ := o.keys.Signer().Join(o.keys.MarkUpload(), []Mark{o.marks[1], o.marks[0]})
	half := o.marks[0]
	half.Part.Size = chunkSize
	cut, cutIndex, _ := o.keys.Signer().Join(o.keys.MarkUpload(), []Mark{o.keys.Signer().sign(half)})
	for name, c := range map[string]struct {
		mark   Mark
		stored [][]byte
	}{
		"parts swapped":               {o.mark, [][]byte{b, a, o.index}},
		"parts and index swapped":     {o.mark, [][]byte{b, a, o.index[partLength:], o.index[:partLength]}},
		"chunks swapped":              {o.mark, [][]byte{a[chunk:], a[:chunk], b, o.index}},
		"part of another object":      {o.mark, [][]byte{other.parts[0], b, o.index}},
		"earlier sending of a part":   {o.mark, [][]byte{sentBefore, b, o.index}},
		"last part removed":           {shorter, [][]byte{a, o.index[:partLength]}},
		"bytes added":                 {o.mark, [][]byte{a, b, {0}, o.index}},
		"another order, signed":       {reordered, [][]byte{b, a, reorderedIndex}},
		"last chunk removed, signed":  {cut, [][]byte{a[:chunk], cutIndex}},
		"mark of another object":      {other.mark, [][]byte{a, b, other.index}},
		"nothing but part of a chunk": {o.mark, [][]byte{a[:10]}},
	} {
		if got, err := read(t, c.mark.String(), slices.Concat(c.stored...), 0, -1); !errors.Is(err, ErrDamaged) || !bytes.HasPrefix(o.plain, got) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
	if _, _, err := o.keys.Signer().Join(o.keys.MarkUpload(), other.marks); err == nil {
		t.Error("parts of another upload are joined")
	}
}

func TestEveryByteCounts(t *testing.T) {
	o := upload(t, 3, 2)
	all := append(encode(o.mark), o.stored()...)
	for i := range all {
		changed, n := slices.Clone(all), len(encode(o.mark))
		changed[i] ^= 1
		if _, err := read(t, base64.StdEncoding.EncodeToString(changed[:n]), changed[n:], 0, -1); err == nil {
			t.Errorf("byte %d may change", i)
		}
	}
}

func TestWrongKeyAndNotes(t *testing.T) {
	o := upload(t, 1)
	if _, err := Open(new([KeySize]byte), o.mark); err != ErrWrongKey {
		t.Errorf("another key: %v", err)
	}
	sealed := o.keys.SealNote(o.mark, "text")
	if got, err := o.keys.OpenNote(o.mark, sealed); got != "text" {
		t.Errorf("the note is %q: %v", got, err)
	}
	if _, err := o.keys.OpenNote(o.marks[0], sealed); err == nil {
		t.Error("a note opens with another mark")
	}
}

// These bytes never change. They are an upload with the parts 1 and 3.
const (
	goldenMark   = "AQQAAQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eH/rMrdyCvoKZzS7sr03L1E8AAgAAAAAAAAANAAAAAAAAAAAAAAAAAAAAAC8Rez+bYlgn5hU3mHf4tfnTQYxRuTtdKdAAEQHuabRuMz9oA7pwW0DDd3kNodMbHosU7FufS8T6dbmX+llB9Rc="
	goldenStored = "bswfWP2YM8dUCneSNcKR6zeVl8OX9wnwuf/FRO30zK1Ev8pK61gGhkUMdp77AAEAAAAAAAAABxAQEBAQEBAQEBAQEBAQEBAAAwAAAAAAAAAGMDAwMDAwMDAwMDAwMDAwMA=="
	goldenNote   = "AAECAwQFBgcICQoLDXCpIrp43SgDV1iCaDMCCRGf7F8="
	goldenPlain  = "first, second"
)

func TestGolden(t *testing.T) {
	if got, err := read(t, goldenMark, must(base64.StdEncoding.DecodeString(goldenStored)), 0, -1); string(got) != goldenPlain {
		t.Fatalf("%q: %v", got, err)
	}
	m := must(ParseMark(goldenMark))
	if got, err := must(Open(clientKey, m)).OpenNote(m, goldenNote); got != "note" {
		t.Errorf("%q: %v", got, err)
	}
}

// FuzzDecrypt: whatever is stored, a reader gets the beginning of the content, and all of it unless there is an error.
func FuzzDecrypt(f *testing.F) {
	f.Add(goldenMark, must(base64.StdEncoding.DecodeString(goldenStored)))
	f.Fuzz(func(t *testing.T, mark string, stored []byte) {
		if got, err := read(t, mark, stored, 0, -1); !strings.HasPrefix(goldenPlain, string(got)) || err == nil && string(got) != goldenPlain {
			t.Errorf("%q: %v", got, err)
		}
	})
}

// FuzzIndex signs what it is given, as one who has the key could. No index may crash a gateway.
func FuzzIndex(f *testing.F) {
	o := upload(f, 3, 0, 2)
	f.Add(o.stored(), uint16(3), int64(5), uint16(1))
	f.Fuzz(func(t *testing.T, stored []byte, count uint16, size int64, offset uint16) {
		m := o.mark
		m.Part.Number, m.Part.Size = count, size
		m.Index = sha256.Sum256(stored[max(0, int64(len(stored))-m.IndexLength()):])
		if int64(offset) >= size {
			return
		}
		if got, err := read(t, o.keys.Signer().sign(m).String(), stored, int64(offset), size-int64(offset)); err == nil && int64(len(got)) != size-int64(offset) {
			t.Errorf("%d bytes of %d from %d on", len(got), size, offset)
		}
	})
}
