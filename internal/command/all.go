package command

// AllCommands returns the commands by their groups.
func AllCommands() [][]*Spec {
	return [][]*Spec{
		connectionCommands(),
		stringCommands(),
		bitCommands(),
		hashCommands(),
		setCommands(),
		hyperloglogCommands(),
		listCommands(),
		sortedCommands(),
		geoCommands(),
		waitingListCommands(),
		waitingSortedCommands(),
		streamCommands(),
		keyCommands(),
		dumpCommands(),
		expiryCommands(),
		serverCommands(),
		monitoringCommands(),
		memoryCommands(),
		aclCommands(),
		scriptCommands(),
		clusterCommands(),
		pubsubCommands(),
		transactionCommands(),
		sentinelCommands(),
		vegaCommands(),
	}
}
