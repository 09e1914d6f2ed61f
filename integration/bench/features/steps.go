package features

import "time"

// timed measures a step that is one job.
func timed(job step) step {
	return func(t *trial) error { return t.once(func() error { return job(t) }) }
}

// repeated measures a short step that can run many times.
func repeated(operation step) step {
	return func(t *trial) error { return t.repeat(func(int) error { return operation(t) }) }
}

func inOrder(steps ...step) step {
	return func(t *trial) error {
		for _, step := range steps {
			if err := step(t); err != nil {
				return err
			}
		}
		return nil
	}
}

func bySide(ours, theirs step) step {
	return func(t *trial) error {
		if t.isPeer {
			return theirs(t)
		}
		return ours(t)
	}
}

func onOurSide(steps ...step) step { return bySide(inOrder(steps...), inOrder()) }

func pause(d time.Duration) step {
	return func(*trial) error {
		time.Sleep(d)
		return nil
	}
}
