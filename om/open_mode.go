package om

import "github.com/mini-ozone/mini-ozone/internal/security/securemode"

func (c *Config) mode() securemode.Mode {
	return securemode.Mode{Secure: c.Secure, IsExplicit: c.ModeIsExplicit}
}

// recordMode notes the mode for later starts. The directory must be locked.
func (s *Server) recordMode() {
	if s.cfg.isInMultiDiskServer() { // the directory is only a cache, and the server notes the mode on each disk
		return
	}
	if err := s.cfg.mode().Record(s.cfg.Dir); err != nil { // a full disk must not keep the store from starting
		s.log.Warn().Err(err).Msg("could not record whether the store is secure; the next start tries again")
	}
}

// leniency lists all that om does differently in open mode, apart from authentication. Such a store has no attacker to
// outwit, and usually holds a developer's throwaway data. docs/reference/security.md has the same list as a table.
//
// Nothing of this is stored, so securing a store restores every protection.
type leniency struct {
	trustsOneMachine   bool // the clock is never doubted if all servers run on one machine
	youngIsThrowaway   bool // objects younger than a day have no special protection, and history has a smaller budget
	ignoresMassChanges bool // a test's cleanup is not called an attack
	omitsReminders     bool // the status does not remind of backups, checks or further disks
}

func (c *Config) leniency() leniency {
	if c.Secure {
		return leniency{}
	}
	return leniency{trustsOneMachine: true, youngIsThrowaway: true, ignoresMassChanges: true, omitsReminders: true}
}
