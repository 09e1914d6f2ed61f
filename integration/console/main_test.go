// Package console tests the web pages in a browser, and single sign-on.
package console

import (
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
