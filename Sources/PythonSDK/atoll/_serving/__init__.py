"""Web endpoints and schedules."""
