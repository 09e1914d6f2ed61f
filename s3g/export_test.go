package s3g

import "net/http"

// Handler lets tests in simulated time, which can have no listeners, send requests to a server.
func (s *Server) Handler() http.Handler { return s.gateway }
