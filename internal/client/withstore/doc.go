// Package withstore has the tests of package client that need a whole store. If they were beside the other tests of
// that package, go test would compile most of the store a second time.
package withstore
