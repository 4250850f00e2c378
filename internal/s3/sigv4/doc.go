// Package sigv4 checks Signature Version 4, with which S3 clients sign their requests:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
//
// [Parse] finds the signature in a request and says whose it is. The caller looks up the
// secret, and [Signature.Verify] compares. Nothing of the body has been read by then.
// [Signature.OpenBody] then returns the content: it removes the frames of chunked uploads
// and checks what the client has signed about the content.
//
// Invariants, by name:
//
//   - Whole or nothing. A body ends with io.EOF only if all of it has arrived and agrees
//     with its hash, its chunk signatures, its declared length and its trailer.
//   - Bounded. A body is never buffered whole. A line between chunks has at most maxLine bytes.
package sigv4

import "fmt"

// Error says why a request is refused. Code is the code that S3 clients know.
type Error struct{ Code, Message string }

// Error returns the code and the message.
func (e *Error) Error() string { return e.Code + ": " + e.Message }

func refuse(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}
