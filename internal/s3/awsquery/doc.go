// Package awsquery reads and writes AWS's query protocol, which STS and IAM use.
//
// A request is a set of form-encoded parameters, in its query or its body. One of them names the action. A response is
// an XML document with a result or an error. The package knows no action: a [Handler] gets the parameters and returns a
// struct.
//
// Anybody can send a request, so [Parse] bounds its size and refuses whatever two readers could understand differently.
package awsquery
