// Package atrest encrypts what a server writes to its own disks.
//
//	root key (per machine) ─┬─ wraps ─▶ folder key ─HKDF─▶ a key per file or record
//	recovery key (on paper) ┘
//
// [Settings] say where the [RootKey] comes from. A [Folder] keeps its [Key] in ashlar-key.json, wrapped by the root key
// and for the cluster's recovery key. A folder is encrypted from its creation, or never. A nil *Key stands for an
// unencrypted folder, so callers have one code path for both.
//
// A Key encrypts records ([Key.Seal]), whole files ([Key.SealFile]), the names of blocks ([Names]), files with
// random access ([Stream]) and long sequential files ([Key.NewWriter]). All of it is AES-256, HKDF-SHA256,
// HMAC-SHA256 and HPKE from the standard library.
//
// Invariants, by name:
//   - One key, one message: each record, file and stream has a fresh random salt, and so a key of its own. No nonce
//     is stored or counted across restarts.
//   - Purposes do not mix: the construction and the caller's purpose are part of each derived key.
//   - No downgrade: only [Key.OpenPEM] accepts plaintext, and a nil Key never returns an encrypted file as content.
//   - Opening writes nothing: so a wrong key changes no file.
//   - A folder key is never replaced: nothing here writes a new one over a key file.
//   - Keys do not print: no error, log line or format verb shows one. Only [RootKey.Text] does.
package atrest
