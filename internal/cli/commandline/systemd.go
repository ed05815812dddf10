package commandline

import (
	"io"
	"log/slog"
	"net"
	"strings"
)

// NotifyReady tells systemd that the program has started, as a unit with Type=notify expects (see
// sd_notify(3)). It does nothing unless environ has NOTIFY_SOCKET, and may be called repeatedly.
// status is shown by systemctl status.
func NotifyReady(environ []string, logger *slog.Logger, status string) {
	for _, variable := range environ {
		socket, ok := strings.CutPrefix(variable, "NOTIFY_SOCKET=")
		if !ok || socket == "" {
			continue
		}
		conn, err := net.Dial("unixgram", socket) // a leading @ means an abstract socket in Go too
		if err == nil {
			_, err = io.WriteString(conn, "READY=1\nSTATUS="+status)
			conn.Close()
		}
		if err != nil {
			logger.Warn("cannot tell systemd that the program has started", "err", err)
		}
	}
}
