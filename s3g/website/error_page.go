package website

import (
	"html"
	"net/http"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Error returns the page of an error, in the form of AWS.
func Error(e *s3err.Error, _, requestID, hostID string) []byte {
	var b strings.Builder
	title := html.EscapeString(strconv.Itoa(e.Status) + " " + http.StatusText(e.Status))
	b.WriteString("<html>\n<head><title>" + title + "</title></head>\n<body>\n<h1>" + title + "</h1>\n<ul>\n")
	item := func(name, value string) {
		b.WriteString("<li>" + html.EscapeString(name) + ": " + html.EscapeString(value) + "</li>\n")
	}
	item("Code", e.Code)
	item("Message", e.Message)
	for _, f := range e.Fields {
		item(f.Name, f.Value)
	}
	item("RequestId", requestID)
	item("HostId", hostID)
	b.WriteString("</ul>\n<hr/>\n</body>\n</html>\n")
	return []byte(b.String())
}
