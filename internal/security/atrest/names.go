package atrest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"

	"github.com/ashlar/ashlar/protocol"
)

const folders = 1 << 16

// Names encrypts the block hashes used as file names, because a hash lets anyone confirm a guess of the content. A nil
// Names leaves them unchanged. It is safe for concurrent use.
type Names struct {
	cipher           cipher.Block
	folders, origins [folders]uint16
}

// Names returns the cipher for block names under k; nil for a nil Key. It takes 256 KiB and about a millisecond, so
// keep the result.
func (k *Key) Names() *Names {
	if k == nil {
		return nil
	}
	n := &Names{cipher: newAES(k.derive(nil, "names"))}
	// A Fisher-Yates shuffle. Step i takes the i-th big-endian uint64 of an AES-256-CTR key stream.
	dice := make([]byte, 8*folders)
	cipher.NewCTR(newAES(k.derive(nil, "folders")), make([]byte, aes.BlockSize)).XORKeyStream(dice, dice)
	for i := range folders {
		j := binary.BigEndian.Uint64(dice[8*i:]) % uint64(i+1)
		n.folders[i] = n.folders[j]
		n.folders[j] = uint16(i)
	}
	for prefix, folder := range &n.folders {
		n.origins[folder] = uint16(prefix)
	}
	return n
}

// Encrypt returns the name of a block on the disk: its hash under AES-256-CBC with a zero IV. That shows only
// whether two hashes share their first 16 bytes, which they never do.
func (n *Names) Encrypt(h protocol.Hash) protocol.Hash {
	if n == nil {
		return h
	}
	name := h
	first, second := name[:aes.BlockSize], name[aes.BlockSize:]
	n.cipher.Encrypt(first, first)
	subtle.XORBytes(second, second, first)
	n.cipher.Encrypt(second, second)
	return name
}

// Decrypt is the inverse of Encrypt.
func (n *Names) Decrypt(name protocol.Hash) protocol.Hash {
	if n == nil {
		return name
	}
	h := name
	first, second := h[:aes.BlockSize], h[aes.BlockSize:]
	n.cipher.Decrypt(second, second)
	subtle.XORBytes(second, second, first)
	n.cipher.Decrypt(first, first)
	return h
}

// Folder returns the number of the folder for all hashes that begin with these two bytes. It is a secret
// permutation, so a disk can still be listed in the order of hashes, one folder at a time.
func (n *Names) Folder(prefix uint16) uint16 {
	if n == nil {
		return prefix
	}
	return n.folders[prefix]
}

// Prefix is the inverse of Folder.
func (n *Names) Prefix(folder uint16) uint16 {
	if n == nil {
		return folder
	}
	return n.origins[folder]
}
