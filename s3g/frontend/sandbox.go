package frontend

import (
	"net/http"
	"strings"
)

// sandbox gives a web page an origin of its own, so that its scripts have no access to the pages, the
// storage and the cookies of the origin that sent it.
var sandbox = []string{"sandbox allow-downloads allow-forms allow-modals allow-popups allow-scripts"}

// isolate makes browsers open the response in a sandbox. PDF viewers do not work in one, and run no
// scripts of the page. Only the exact type is exempt: browsers interpret unusual forms of it differently.
func isolate(h http.Header) {
	if t := h["Content-Type"]; len(t) == 1 && strings.EqualFold(t[0], "application/pdf") {
		delete(h, "Content-Security-Policy")
		return
	}
	h["Content-Security-Policy"] = sandbox
}
