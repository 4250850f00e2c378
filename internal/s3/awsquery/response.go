package awsquery

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"

	"github.com/ashlar/ashlar/protocol"
)

// Handler serves the actions of one service. result is a struct for encoding/xml, or nil if the action has none.
type Handler func(ctx context.Context, action string, p Params) (result any, err error)

// The service names used in the credential scope of AWS signatures.
const (
	STS = "sts"
	IAM = "iam"
)

// IdentifyPrefix, before the service of a pb.QueryRequest, asks a metaserver only who has signed the request. It is no
// field of its own, because a metaserver that did not know the field would run the request.
const IdentifyPrefix = "identify:"

func namespaceOf(service string) string {
	if service == IAM {
		return "https://iam.amazonaws.com/doc/2010-05-08/"
	}
	return "https://sts.amazonaws.com/doc/2011-06-15/"
}

// Error is a refusal with one of AWS's codes.
type Error struct {
	Status        int
	Code, Message string
}

// Error returns the code and the message.
func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Errorf returns an *Error.
func Errorf(status int, code, format string, args ...any) error {
	return &Error{status, code, fmt.Sprintf(format, args...)}
}

// Invalid returns a ValidationError.
func Invalid(format string, args ...any) error {
	return Errorf(http.StatusBadRequest, "ValidationError", format, args...)
}

var refusals = map[protocol.Kind]Error{
	protocol.Unauthorized:    {Status: http.StatusForbidden, Code: "AccessDenied"},
	protocol.InvalidArgument: {Status: http.StatusBadRequest, Code: "ValidationError"},
	protocol.TooLarge:        {Status: http.StatusBadRequest, Code: "ValidationError"},
	protocol.MalformedPolicy: {Status: http.StatusBadRequest, Code: "MalformedPolicyDocument"},
	protocol.NotFound:        {Status: http.StatusNotFound, Code: "NoSuchEntity"},
	protocol.LimitExceeded:   {Status: http.StatusConflict, Code: "LimitExceeded"},
	protocol.Changed:         {Status: http.StatusConflict, Code: "ConcurrentModification"},
	protocol.Unsupported:     {Status: http.StatusNotImplemented, Code: "NotImplemented"},
}

// AsRefusal returns err as the client gets it. It returns nil for a fault of the cluster, whose text is not for clients, and
// which a retry may cure.
func AsRefusal(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	e, ok := refusals[protocol.KindOf(err)]
	if !ok {
		return nil
	}
	e.Message = protocol.AsError(err).Detail
	return &e
}

// EncodeResult returns the XML response to a successful action. action must be one that the handler recognized, because
// it becomes part of element names.
func EncodeResult(service, action, requestID string, result any) ([]byte, error) {
	out := bytes.NewBufferString(xml.Header)
	e := xml.NewEncoder(out)
	root := xml.StartElement{Name: xml.Name{Space: namespaceOf(service), Local: action + "Response"}}
	err := e.EncodeToken(root)
	if result != nil {
		err = errors.Join(err, e.EncodeElement(result, xml.StartElement{Name: xml.Name{Local: action + "Result"}}))
	}
	type ResponseMetadata struct {
		RequestID string `xml:"RequestId"`
	}
	err = errors.Join(err, e.Encode(ResponseMetadata{requestID}), e.EncodeToken(root.End()), e.Close())
	return out.Bytes(), err
}

// Encode returns the response to a request that has failed.
func (e *Error) Encode(service, requestID string) []byte {
	type detail struct{ Type, Code, Message string }
	response := struct {
		XMLName   xml.Name
		Error     detail
		RequestID string `xml:"RequestId"`
	}{xml.Name{Space: namespaceOf(service), Local: "ErrorResponse"}, detail{"Sender", e.Code, e.Message}, requestID}
	if e.Status >= http.StatusInternalServerError {
		response.Error.Type = "Receiver"
	}
	text, _ := xml.Marshal(response) // Texts always encode.
	return append([]byte(xml.Header), text...)
}
