package datanode

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
)

// keepSecureMode returns securemode.ErrWasSecure if the datanode would be open only because a setting was forgotten.
// Otherwise it records the mode for later starts. om's refusal is not enough, because an open datanode hands its blocks
// to anybody, also without om.
func (s *Server) keepSecureMode() error {
	if s.cfg.Mode == nil {
		return nil
	}
	for _, dir := range s.id.dirs {
		// Any other error is a matter of that one disk.
		if err := s.cfg.Mode.Check(dir); errors.Is(err, securemode.ErrWasSecure) {
			return err
		}
	}
	for _, dir := range s.id.dirs {
		err := within(s.cfg.DiskCheck.Timeout, dir, func() error { return s.cfg.Mode.Record(dir) })
		if err != nil { // a full or hanging disk must not keep the datanode from starting
			s.log.Warn().Err(err).Msg("could not record whether the store is secure; the next start tries again")
		}
	}
	return nil
}
