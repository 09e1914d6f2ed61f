// Package s3xml encodes and decodes the XML documents of S3. It defines a struct for every request and
// response body.
//
// Struct fields are in AWS's element order and have encoding/xml tags, which the encoder of this
// package uses too. It differs from encoding/xml in how it writes text: quotes become &quot;, times
// are in ISO 8601 with milliseconds and Z, and characters that XML 1.0 does not allow become
// U+FFFD. The decoder accepts bodies with and without the namespace. It refuses what no S3 request
// has: document types, deep nesting, huge bodies.
package s3xml

// Namespace is the xmlns of every S3 document.
const Namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
