package commandline

import (
	"io"
	"log/slog"
	"net"
	"strings"
)

// NotifyReady notifies systemd that startup is complete, which units with Type=notify require (see
// sd_notify(3)). The status text appears in the output of systemctl status. NotifyReady does
// nothing unless NOTIFY_SOCKET is set in environ, and it may be called more than once.
func NotifyReady(environ []string, logger *slog.Logger, status string) {
	for _, variable := range environ {
		socket, ok := strings.CutPrefix(variable, "NOTIFY_SOCKET=")
		if !ok || socket == "" {
			continue
		}
		// Like systemd, Go treats a leading @ as the name of an abstract socket.
		conn, err := net.Dial("unixgram", socket)
		if err == nil {
			_, err = io.WriteString(conn, "READY=1\nSTATUS="+status)
			conn.Close()
		}
		if err != nil {
			logger.Warn("cannot notify systemd that startup is complete", "err", err)
		}
	}
}
