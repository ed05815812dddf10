package command

// allCommands returns the commands by their groups.
func allCommands() [][]*Spec {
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
