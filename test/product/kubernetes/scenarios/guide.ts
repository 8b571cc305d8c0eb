export async function guide(){}
