package admin

import (
	"io"
	"net/http"
)

// download is a response that can be larger than the memory, and is therefore sent while it is produced.
type download struct {
	contentType string
	write       func(io.Writer) error
}

// isDownload reports whether the result of an operation is a download.
func isDownload(name string) bool {
	switch name {
	case "export-bucket-metadata", "replication/diff", "replication/mrf":
		return true
	}
	return false
}

// sendDownload keeps the memory of the request until the end. An error after the first byte breaks the connection.
func (c *call) sendDownload(w http.ResponseWriter, d download) error {
	c.received.Writer.KeepMemory(c.ReportMemory + int64(len(c.Body)))
	w.Header()["Content-Type"] = []string{d.contentType}
	w.Header()["Cache-Control"] = []string{"no-store"}
	if err := d.write(w); err != nil {
		return c.minioError(err)
	}
	if c.received.Writer.Status == 0 { // the download is empty
		w.WriteHeader(http.StatusOK)
	}
	return nil
}
