package ompb

import "strings"

// Kind returns the kind of the job, such as "backup" or "replication". The name of a job consists of its kind and,
// after a space, its arguments.
func (x *JobStatus) Kind() string {
	kind, _, _ := strings.Cut(x.GetJob(), " ")
	return kind
}
