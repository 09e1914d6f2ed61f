package frontend

import (
	"net/http"
	"regexp"
)

// sandbox gives a web page an origin of its own, so that its scripts have no access to the pages, the
// storage and the cookies of the origin that sent it.
var sandbox = []string{"sandbox allow-downloads allow-forms allow-modals allow-popups allow-scripts"}

// playerTypes are the types for which browsers open a viewer or player. That does not work in a sandbox, and runs no
// scripts of the object. With "+xml" or a second type, a browser may see a page. So parameters may have no slash.
var playerTypes = regexp.MustCompile(
	`(?i)^(application/(pdf|ogg|x-mpegurl|vnd\.apple\.mpegurl)|(audio|video)/[\w.-]+( *;[\w .,;="-]*)?)$`)

// isolate makes browsers open the response in a sandbox, or in a player.
func isolate(h http.Header) {
	if t := h["Content-Type"]; len(t) == 1 && playerTypes.MatchString(t[0]) {
		delete(h, "Content-Security-Policy")
		h.Set("X-Content-Type-Options", "nosniff")
		return
	}
	h["Content-Security-Policy"] = sandbox
}
