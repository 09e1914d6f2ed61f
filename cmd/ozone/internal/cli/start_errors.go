package cli

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
)

// StartError adds advice to the error of a store that did not start: portAdvice if an address is in use, and
// folderAdvice if another process uses the data folder.
func StartError(err error, portAdvice, folderAdvice string) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return &ozerr.Error{Code: "ADDRESS_IN_USE", Err: err,
			Message: fmt.Sprintf("%v; is another store running? (%s)", err, portAdvice)}
	case errors.Is(err, dirlock.ErrInUse):
		return &ozerr.Error{Code: "DIRECTORY_IN_USE", Err: err, Message: fmt.Sprintf("%v; %s", err, folderAdvice)}
	}
	return err
}
